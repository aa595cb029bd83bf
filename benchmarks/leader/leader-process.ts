/** The process under measurement: a leader as a control process runs it, before a scheduler that starts nothing. */
import { silentLogger } from '@waiter/base'
import { epochClock } from '@waiter/base/node'
import { HistoryDirectory } from '@waiter/cluster'
import { createCoordinatorHandlers, Leader } from '@waiter/leader'
import { LEADER_APPLICATIONS } from '@waiter/leader/applications'
import {
  CoordinatorServiceService,
  createNodeAuth,
  HistoryClients,
  type HistoryHosts,
  startRpcServer,
} from '@waiter/protocol'
import { DEFAULT_BROKEN_SERVICE, DEFAULT_SCALE_LIMITS, DEFAULT_TAKEOVER } from '@waiter/scaling'
import { callInstance } from '@waiter/schedulers'
import { createServicesConfig, STORE_PREFIXES } from '@waiter/services'
import { createMemoryStore } from '@waiter/store'
import { MemoryScheduler } from '@waiter/testkit/memory-scheduler'
import { createToken, type TokenOptions } from './tokens.ts'

/** The folder of the leader's history, and the addresses of the hosts that get copies. */
export interface HistoryPlaces {
  readonly path: string
  readonly peers: readonly string[]
}

/** What it answers to any message. */
export interface LeaderFigures {
  readonly atMs: number
  /** User and system time since the start. */
  readonly cpuMs: number
  readonly residentBytesMax: number
  readonly residentBytes: number
  /** Of that, what JavaScript objects take. */
  readonly heapBytes: number
  /** Rows of load reports that the leader has taken. */
  readonly rows: number
  /** The longest time that a report was under way, since the last figures. */
  readonly reportAgeMs: number
  /** The most CPU time that the main thread spent without running a timer, since the last figures. */
  readonly pauseCpuMs: number
  readonly started: number
  readonly stopped: number
  readonly lastStartMs: number
}

const scheduler = new MemoryScheduler()
const instances = { started: 0, stopped: 0, lastStartMs: 0 }
scheduler.machine.subscribe(event => {
  if (event.kind !== 'instance') return
  if (event.instance.endedAtMs !== null) instances.stopped += 1
  else {
    instances.started += 1
    instances.lastStartMs = Date.now()
  }
})
const reports = { rows: 0, reportAgeMs: 0 }

const PAUSE_PROBE_MS = 10
const thread = { cpuMs: 0, pauseCpuMs: 0 }
setInterval(() => {
  const { user, system } = process.threadCpuUsage()
  const cpuMs = (user + system) / 1_000
  thread.pauseCpuMs = Math.max(thread.pauseCpuMs, cpuMs - thread.cpuMs)
  thread.cpuMs = cpuMs
}, PAUSE_PROBE_MS)

class MeasuredLeader extends Leader {
  override report(...[session, rows]: Parameters<Leader['report']>): void {
    reports.rows += rows.length
    // Simulated routers give the time of the report as that of their last request.
    if (rows[0] !== undefined) reports.reportAgeMs = Math.max(reports.reportAgeMs, Date.now() - rows[0].lastRequestMs)
    super.report(session, rows)
  }
}

const store = createMemoryStore()
const tokens = JSON.parse(process.argv[3] ?? '') as TokenOptions
for (let index = 0; index < tokens.count; index++) {
  const [name, record] = createToken(index, tokens)
  await store.compareAndSet(STORE_PREFIXES.tokens + name, 0, JSON.stringify(record))
}

const auth = createNodeAuth({ secrets: [process.argv[2] ?? ''], nodeId: 'leader' })
const places = JSON.parse(process.argv[4] ?? 'null') as HistoryPlaces | null

function openHistory({ path, peers }: HistoryPlaces): HistoryHosts {
  const clients = new HistoryClients(auth)
  const usage = { measuredMs: 10_000, cpuMs: 2_500, memMbMs: 1_000_000, peakMemMb: 130 }
  Object.assign(scheduler, { takeUsage: async () => leader.serviceIds.map(serviceId => ({ serviceId, ...usage })) })
  return {
    local: new HistoryDirectory({ path, writer: 'leader' }),
    peers: () => peers.map(address => ({ hostId: address, keeps: true, folder: clients.folderAt(address) })),
    onPeersChange: () => () => undefined,
  }
}

const leader: Leader = new MeasuredLeader({
  applications: LEADER_APPLICATIONS,
  leaderId: 'leader',
  term: 1,
  scheduler,
  store,
  history: places === null ? undefined : openHistory(places),
  services: createServicesConfig(),
  settings: {
    decisionFloorMs: 100,
    decisionIntervalMs: 1_000,
    routerDeadAfterMs: 10_000,
    drainTimeoutMs: 900_000,
    settleMs: 5_000,
    killGraceMsMin: 3_000,
    suspectAfterFailures: 5,
    deploymentError: { minFailedInstances: 2, minHosts: 1 },
    brokenService: DEFAULT_BROKEN_SERVICE,
    limits: DEFAULT_SCALE_LIMITS,
    succession: { takeover: DEFAULT_TAKEOVER, probationMs: 600_000, holdMs: 60_000 },
  },
  callInstance,
  clock: epochClock,
  log: silentLogger,
})
void leader.run()
await leader.listed
const server = await startRpcServer(
  { host: '127.0.0.1', port: 0 },
  [
    {
      definition: CoordinatorServiceService,
      handlers: { ...createCoordinatorHandlers(() => leader, silentLogger) },
    },
  ],
  auth,
)
process.on('message', () => {
  const { user, system } = process.cpuUsage()
  const figures: LeaderFigures = {
    atMs: Date.now(),
    cpuMs: (user + system) / 1_000,
    residentBytesMax: process.resourceUsage().maxRSS * 1_024,
    residentBytes: process.memoryUsage.rss(),
    heapBytes: process.memoryUsage().heapUsed,
    ...instances,
    ...reports,
    pauseCpuMs: thread.pauseCpuMs,
  }
  thread.pauseCpuMs = 0
  reports.reportAgeMs = 0
  process.send?.(figures)
})
process.on('disconnect', () => process.exit(0))
process.send?.(server.address)

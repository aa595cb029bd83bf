/**
 * `npm run bench -- history [--json] [--tokens 10000] [--active 500] [--seconds 30] [--settle 25]`: two leaders get the
 * same reports, and only one of them keeps the history. Method: README.md. The last line of `--json` is the result.
 */
import { fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { HistoryDirectory } from '@waiter/cluster'
import {
  createNodeAuth,
  createRpcClients,
  onlyControl,
  type ServiceLoadRow,
  serveHistory,
  startRpcServer,
} from '@waiter/protocol'
import { LATENCY_BUCKETS } from '@waiter/services'
import type { HistoryQuery } from '@waiter/status'
import { LeaderCalls } from '../../packages/router/src/agent/leader-calls.ts'
import { controlEngineFlags } from '../../packages/server/src/process/control-engine-flags.ts'
import { MALLOC_SETTINGS } from '../../packages/server/src/process/supervised-child.ts'
import type { HistoryPlaces, LeaderFigures } from '../leader/leader-process.ts'
import { SimulatedRouter } from '../leader/simulated-router.ts'
import { resolveToken, type TokenOptions } from '../leader/tokens.ts'
import { BUCKETS_USED, FIRST_BUCKET, writePast } from './past.ts'

const CORES_MAX = 0.05
const MEMORY_MIB_MAX = 100
const MIB = 2 ** 20
const ROUTERS = 2
const REPORT_MS = 250
const VIEW_MS = 10_000

const { values } = parseArgs({
  options: {
    json: { type: 'boolean' },
    tokens: { type: 'string', default: '10000' },
    active: { type: 'string', default: '500' },
    seconds: { type: 'string', default: '30' },
    settle: { type: 'string', default: '25' },
  },
})
const count = (name: 'tokens' | 'active' | 'seconds' | 'settle', max: number): number => {
  const value = Number(values[name])
  if (!Number.isInteger(value) || value < 1 || value > max) throw new Error(`--${name}: 1 to ${max}`)
  return value
}
const tokens: TokenOptions = {
  count: count('tokens', 100_000),
  parameters: { 'concurrency-level': 10 },
  startedAtMs: Date.now(),
}
const [seconds, settleSeconds] = [count('seconds', 3_600), count('settle', 600)]
const active = Array.from({ length: count('active', tokens.count) }, (_, index) => resolveToken(index, tokens))
const references = new Map(active.map(({ serviceId, reference }) => [serviceId, reference]))
const secret = randomBytes(16).toString('hex')
const authOf = (nodeId: string) => createNodeAuth({ secrets: [secret], nodeId })

/** Reports latencies, too, because the history must read them. */
class TimingRouter extends SimulatedRouter {
  override collectLoads(all: boolean): ServiceLoadRow[] {
    return super.collectLoads(all).map(row => {
      const countIn = (at: number): number =>
        at < 0 || at >= BUCKETS_USED ? 0 : Math.floor((row.finished + at) / BUCKETS_USED)
      return { ...row, latencyCounts: Array.from({ length: LATENCY_BUCKETS }, (_, at) => countIn(at - FIRST_BUCKET)) }
    })
  }
}

async function startLeader(history?: HistoryPlaces) {
  const path = fileURLToPath(new URL('../leader/leader-process.ts', import.meta.url))
  const child = fork(path, [secret, JSON.stringify(tokens), JSON.stringify(history ?? null)], {
    env: { ...MALLOC_SETTINGS, ...process.env },
    execArgv: [...process.execArgv, ...controlEngineFlags(process.execArgv)],
  })
  const [address] = (await once(child, 'message')) as [string]
  const routers = Array.from(
    { length: ROUTERS },
    (_, index) =>
      new TimingRouter({ address, auth: authOf(`node-${index}`), index, references, onInstance: () => undefined }),
  )
  const figures = async (): Promise<LeaderFigures> => {
    const answer = once(child, 'message')
    child.send('figures')
    return ((await answer) as [LeaderFigures])[0]
  }
  return { address, routers, figures }
}

const root = mkdtempSync(join(tmpdir(), 'waiter-history-'))
process.on('exit', () => rmSync(root, { recursive: true, force: true, maxRetries: 5 }))
process.on('SIGINT', () => process.exit(130))
const mibOf = (host: string): number =>
  Math.round(
    readdirSync(join(root, host)).reduce(
      (sum, name) => sum + (statSync(join(root, host, name), { throwIfNoEntry: false })?.size ?? 0),
      0,
    ) / MIB,
  )

console.error(`writing a week of ${active.length} services …`)
const labels = active.map(({ serviceId, reference }) => ({
  serviceId,
  version: '4',
  tokens: reference.map(({ token }) => [token, tokens.startedAtMs - 86_400_000] as const),
}))
await writePast(join(root, 'a'), labels, Date.now())
const peers = await Promise.all(
  ['b', 'c'].map(async host => {
    const folder = new HistoryDirectory({ path: join(root, host), writer: host })
    return (await startRpcServer({ host: '127.0.0.1', port: 0 }, [serveHistory(folder)], authOf(host))).address
  }),
)
const [recording, plain] = await Promise.all([startLeader({ path: join(root, 'a'), peers }), startLeader()])
const measure = () => Promise.all([recording.figures(), plain.figures()])
const started = await measure()

setInterval(() => {
  for (const router of [...recording.routers, ...plain.routers].filter(({ isAttached }) => isAttached)) {
    for (const { definition } of active) router.setLoad(definition, 1)
    router.report()
  }
}, REPORT_MS)

const viewer = new LeaderCalls({ locator: onlyControl(recording.address), clients: createRpcClients(authOf('viewer')) })
const answerMsMax: Record<string, number> = {}
let views = 0
async function view(): Promise<void> {
  const tokens = active[views++ % active.length]!.reference.map(({ token }) => token)
  const queries: HistoryQuery[] = [
    { period: '1h' },
    { period: '1h', tokens },
    { period: views % 2 ? '24h' : '7d', tokens },
  ]
  for (const query of queries) {
    const askedMs = performance.now()
    const history = await viewer.readHistory(query)
    if (!history?.columns.requests[1] || history.warnings.length > 0) throw new Error('the history is incomplete')
    answerMsMax[query.period] = Math.max(answerMsMax[query.period] ?? 0, Math.round(performance.now() - askedMs))
  }
}

console.error('merging, and copying everything to two empty hosts …')
await pause(settleSeconds * 1_000)
const before = await measure()
console.error('measuring …')
for (let elapsedMs = 0; elapsedMs < seconds * 1_000; elapsedMs += VIEW_MS) await Promise.all([view(), pause(VIEW_MS)])
const after = await measure()

type Pair = readonly [LeaderFigures, LeaderFigures]
const extra = ([a, b]: Pair, field: 'cpuMs' | 'residentBytes' | 'residentBytesMax' | 'heapBytes'): number =>
  a[field] - b[field]
const elapsedMs = after[0].atMs - before[0].atMs
const steadyCores = (extra(after, 'cpuMs') - extra(before, 'cpuMs')) / elapsedMs
const catchUpCpuMs = extra(before, 'cpuMs') - extra(started, 'cpuMs')
const result = {
  tokens: tokens.count,
  active: active.length,
  rowsPerSecond: Math.round(((after[0].rows - before[0].rows) / elapsedMs) * 1_000),
  coresWithout: Number(((after[1].cpuMs - before[1].cpuMs) / elapsedMs).toFixed(3)),
  steadyCores: Number(steadyCores.toFixed(4)),
  catchUpCpuMs: Math.round(catchUpCpuMs),
  /** As if the merges and the full copies happened every hour. */
  cores: Number((steadyCores + catchUpCpuMs / 3_600_000).toFixed(4)),
  residentMibWithout: Math.round(after[1].residentBytes / MIB),
  residentMib: Math.round(extra(after, 'residentBytes') / MIB),
  peakMib: Math.round(extra(after, 'residentBytesMax') / MIB),
  heapMib: Math.round(extra(after, 'heapBytes') / MIB),
  diskMib: mibOf('a'),
  copiesMib: [mibOf('b'), mibOf('c')],
  answerMsMax,
}
const passed = result.cores <= CORES_MAX && Math.max(result.residentMib, result.peakMib) <= MEMORY_MIB_MAX
console.log(JSON.stringify({ ...result, passed }, null, values.json ? undefined : 2))
// The leaders end when their channel to this process closes.
process.exit(passed ? 0 : 1)

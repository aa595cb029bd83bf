/** Three nodes with many tokens take the traffic of a busy day, while tokens are deployed and processes are killed. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { startWaiter } from '@waiter/testkit'
import { seeLeader } from '../../test/support/control-nodes.ts'
import { assertIsolated } from '../../test/support/namespaces/keeper.ts'
import { restoreEntries } from '../growth/stored-tokens.ts'
import { medianOf } from '../load/percentile.ts'
import { startCensus } from '../no-tuning/census.ts'
import { Clients, type Outcome } from './clients.ts'
import { Disruptions } from './disruptions.ts'
import { measureNginx } from './nginx.ts'
import { describeWrite, listEntries, nameOf } from './population.ts'
import { ProcessCosts } from './process-costs.ts'
import { Tally } from './tally.ts'
import { listArrivals } from './traffic.ts'

const DEPLOY_EVERY_MS = 10_000
const AWAKE_P99_MS_MAX = 50
const PERIOD_P99_MS_MAX = 500
/** In the first periods of 10 s, all busy services start at once. */
const STARTING_PERIODS = 2
const SUDDEN_P99_MS_MAX = 1_000
const GROWTH_MAX = 1.02
/** Memory is compared at the end and 20 minutes before, each time as the median of five minutes. The units are periods. */
const MEMORY = { apart: 120, median: 30 }
/** The number of known services grows for the idle timeout of 30 minutes, so a shorter run says nothing about memory. */
const MEMORY_SECONDS_MIN = 3_600

const { values } = parseArgs({
  allowNegative: true,
  options: {
    traces: { type: 'string' },
    tokens: { type: 'string', default: '100000' },
    rate: { type: 'string', default: '3500' },
    seconds: { type: 'string', default: '180' },
    calm: { type: 'boolean', default: false },
    nginx: { type: 'boolean', default: true },
    untuned: { type: 'boolean', default: false },
    programs: { type: 'string' },
  },
})
if (values.traces === undefined) throw new Error('--traces must name the folder of the traces. See the README.')
const [tokens, rate, seconds] = [Number(values.tokens), Number(values.rate), Number(values.seconds)]
/** All disruptions come in the first three minutes, so that a long run shows what grows afterwards. */
const stageMs = Math.min(seconds, 180) * 250
const traffic = { traces: values.traces, tokens, rate, suddenAtSeconds: values.calm ? seconds : stageMs / 1_000 }

assertIsolated()
await using stack = new AsyncDisposableStack()
const work = stack.adopt(mkdtempSync(join(tmpdir(), 'waiter-day-')), path => rmSync(path, { recursive: true }))
execFileSync('cc', ['-O2', '-o', join(work, 'backend'), join(import.meta.dirname, 'backend.c')])
const census = stack.use(await startCensus(() => performance.now() / 1_000))
const population = {
  count: tokens,
  updatedShare: 0.5,
  cmd: `exec ${work}/backend ${census.port}`,
  user: userInfo().username,
  isUntuned: values.untuned,
}
const config = { 'scheduler-config': { process: { 'port-range': [10_000, 29_999] } } }
const programs = values.programs === undefined ? {} : { programs: values.programs }
const where = { dataDirectory: join(work, 'data'), args: ['--nodes', '3'], ...programs }
const first = stack.use(await startWaiter({ ...where, config }))
await restoreEntries(first, listEntries(population))
await first.stop()
const nginx = values.nginx
  ? await measureNginx(work, listArrivals({ ...traffic, seconds: Math.min(seconds, 180) }))
  : undefined
const waiter = stack.use(await startWaiter(where))
const readTerm = async (): Promise<number> => (await seeLeader(waiter, waiter.port)).term
const firstTerm = await readTerm()

const tallies = {
  awake: new Tally(),
  asleep: new Tally(),
  sudden: new Tally(),
  'open on the killed router': new Tally(),
}
let recent = new Tally()
let firstFailure: Outcome | undefined
let busyToken = 0
const count = (outcome: Outcome): void => {
  const isExcused = outcome.failure === 'closed' && disruptions.wasOpenOnKilledRouter(outcome)
  const state = outcome.isAwake ? 'awake' : 'asleep'
  tallies[isExcused ? 'open on the killed router' : outcome.kind === 'sudden' ? 'sudden' : state].add(outcome)
  if (outcome.failure !== undefined && !isExcused) firstFailure ??= outcome
  if (outcome.isAwake) recent.add(outcome)
  if (outcome.kind === 'traced') busyToken = outcome.token
}
const clients: Clients = new Clients(waiter.ports, count, router => disruptions.reachesVictim(router))
const disruptions = new Disruptions(waiter, () => clients.nowMs())
const costs = new ProcessCosts(waiter)
let deployments = 0
const periods: {
  readonly p99Ms: number
  readonly cores: number
  readonly controlCores: number
  readonly mib: number
}[] = []
const ticker = setInterval(() => {
  const used = costs.sample()
  const now = { second: Math.round(clients.nowMs() / 1_000), instances: census.countRunning(), ...used }
  const controlCores = used['controlCores']!
  periods.push({
    p99Ms: recent.summarize().p99Ms,
    cores: used['routerCores']! + controlCores,
    controlCores,
    mib: costs.totalMib,
  })
  console.error(JSON.stringify({ ...now, allMib: costs.totalMib, ...recent.summarize(), firstFailure }))
  firstFailure = undefined
  recent = new Tally()
  void disruptions.deploy(nameOf(busyToken), describeWrite(busyToken, ++deployments, population))
}, DEPLOY_EVERY_MS)
await Promise.all([
  clients.run(listArrivals({ ...traffic, seconds })),
  values.calm || sleep(2 * stageMs).then(() => disruptions.killLeader()),
  values.calm || sleep(3 * stageMs).then(() => disruptions.killRouter()),
])
clearInterval(ticker)
costs.sample()

const rows = Object.fromEntries(Object.entries(tallies).map(([name, tally]) => [name, tally.summarize()]))
console.table(rows)
const endSeconds = performance.now() / 1_000
const instanceSeconds = census.lives.reduce((sum, life) => sum + (life.endedAt ?? endSeconds) - life.startedAt, 0)
const mibBefore = (end: number): number => medianOf(periods.slice(end - MEMORY.median, end).map(({ mib }) => mib))
const growth =
  seconds >= MEMORY_SECONDS_MIN ? mibBefore(periods.length) / mibBefore(periods.length - MEMORY.apart) : undefined
const started = periods.slice(STARTING_PERIODS)
const worstPeriodP99Ms = Math.max(0, ...started.map(({ p99Ms }) => p99Ms))
const goals = {
  ...(nginx && { runCounts: nginx.failed === 0 }),
  noFailure: rows['awake']!.failed + rows['asleep']!.failed + rows['sudden']!.failed + disruptions.failed.length === 0,
  awake: rows['awake']!.p99Ms <= AWAKE_P99_MS_MAX,
  eachPeriod: worstPeriodP99Ms <= PERIOD_P99_MS_MAX,
  sudden: rows['sudden']!.p99Ms <= SUDDEN_P99_MS_MAX,
  ...(growth !== undefined && { memory: growth < GROWTH_MAX }),
}
console.log(
  JSON.stringify({
    ...costs.summarize(),
    medianCores: Number(medianOf(started.map(({ cores }) => cores)).toFixed(2)),
    medianControlCores: Number(medianOf(started.map(({ controlCores }) => controlCores)).toFixed(3)),
    ...(nginx && { nginx, cpuRatio: Number((costs.cores / nginx.cores).toFixed(2)) }),
    worstPeriodP99Ms,
    growth,
    starts: census.lives.length,
    instanceSeconds: Math.round(instanceSeconds),
    alwaysOnSeconds: tokens * seconds,
    deployments,
    terms: [firstTerm, await readTerm()],
    failures: [...Object.values(tallies).map(({ failures }) => failures), ...disruptions.failed],
    goals,
  }),
)
process.exitCode = Object.values(goals).every(Boolean) ? 0 : 1

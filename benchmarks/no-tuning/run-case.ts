import { getPriority, setPriority } from 'node:os'
import type { Scenario } from '@waiter/scaling/simulator'
import { eventually, type StartedWaiter, startWaiter } from '@waiter/testkit'
import { findPostgres } from '@waiter/testkit/postgres'
import { type Census, startCensus } from './census.ts'
import { Clients } from './clients.ts'
import { deployAsleep, requireGunicorn, TOKEN } from './deploy.ts'
import { computeFigures, type Figures } from './figures.ts'
import type { Settings } from './fixed-settings.ts'
import { listSeconds, type Second } from './plot.ts'
import { startPostgres } from './postgres.ts'
import { type Database, startStandIn } from './stand-in-database.ts'
import { drawArrivals, secondsOf, speedAt } from './timeline.ts'
import { printDecisions, startTrace } from './trace.ts'

const GUNICORN_CASE = 'one-worker'
const POSTGRES_CASE = 'full-database'
const GENERATOR_NICENESS = -10

export interface RunOptions {
  readonly nodes: number
  readonly seed: number
  readonly isTraced: boolean
}

export interface Result extends Figures {
  readonly elections: number
}

export interface Run extends Result {
  readonly seconds: readonly Second[]
}

/** Counts seconds from the beginning of the load. */
interface Stopwatch {
  reset(): void
  now(): number
}

/** Throws if the case needs a program that is not installed. */
export function requirePrograms({ name }: Scenario): void {
  if (name === GUNICORN_CASE) requireGunicorn()
  if (name === POSTGRES_CASE) findPostgres()
}

/** Runs one case with one contestant's settings, on a new Waiter and a new database. */
export async function runCase(scenario: Scenario, settings: Settings, options: RunOptions): Promise<Run> {
  const stopwatch = createStopwatch()
  using census = await startCensus(stopwatch.now)
  await using database = await startDatabase(scenario, stopwatch)
  await using waiter = await startWaiter({ args: ['--nodes', String(options.nodes)] })
  const server = scenario.name === GUNICORN_CASE ? 'gunicorn' : 'node'
  await deployAsleep({ url: waiter.url, scenario, server, settings, censusPort: census.port, database })
  await eventually(() => census.countRunning() === 0 || undefined, 'the service to sleep', { timeoutMs: 60_000 })
  return await measure(scenario, { waiter, census, stopwatch }, options)
}

async function measure(
  scenario: Scenario,
  { waiter, census, stopwatch }: { waiter: StartedWaiter; census: Census; stopwatch: Stopwatch },
  { seed, isTraced }: RunOptions,
): Promise<Run> {
  const { patienceSeconds, retries = 0, application } = scenario
  const { now } = stopwatch
  const arrivals = drawArrivals(scenario, seed)
  const clients = new Clients({ arrivals, ports: waiter.ports, token: TOKEN, patienceSeconds, retries, now })
  const before = { lives: census.lives.length, term: readTerm(waiter), atMs: Date.now() }
  {
    using cleanUp = new DisposableStack()
    cleanUp.use(preferThisProcess())
    stopwatch.reset()
    if (isTraced) cleanUp.use(startTrace({ waiter, census, clients, now }))
    const { sickness } = application
    if (sickness !== undefined) cleanUp.use(setTimeout(() => census.sicken(sickness.kind), sickness.atSeconds * 1_000))
    await clients.run()
  }
  if (isTraced) printDecisions(waiter.log(), before.atMs)
  const lives = census.lives.slice(before.lives)
  return {
    ...computeFigures(scenario, clients.outcomes, lives),
    elections: Math.max(0, readTerm(waiter) - before.term),
    seconds: listSeconds(secondsOf(scenario), clients.outcomes, lives),
  }
}

async function startDatabase(scenario: Scenario, { now }: Stopwatch): Promise<Database | undefined> {
  const { name, dependency } = scenario
  if (dependency === undefined) return undefined
  if (name === POSTGRES_CASE) return await startPostgres(dependency)
  return await startStandIn(dependency, () => speedAt(scenario, now()))
}

function createStopwatch(): Stopwatch {
  let beganMs = performance.now()
  return {
    reset: () => {
      beganMs = performance.now()
    },
    now: () => (performance.now() - beganMs) / 1_000,
  }
}

/** Real clients do not wait for the server's CPU. Processes that are already running keep their niceness. */
function preferThisProcess(): Disposable | undefined {
  const before = getPriority()
  try {
    setPriority(GENERATOR_NICENESS)
    return { [Symbol.dispose]: () => setPriority(before) }
  } catch {
    // This needs a privilege. Without it, the lag shows whether the generator kept up.
    return undefined
  }
}

/** Returns the highest Raft term in the log. Each election raises it by one. */
function readTerm(waiter: StartedWaiter): number {
  return [...waiter.log().matchAll(/"term":(\d+)/g)].reduce((highest, found) => Math.max(highest, Number(found[1])), 0)
}

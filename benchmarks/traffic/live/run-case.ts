/** Runs one contestant in one case, as a new service with a new database. */
import { join } from 'node:path'
import { createPrng } from '@waiter/base'
import type { Application } from '@waiter/scaling/simulator'
import type { StartedWaiter } from '@waiter/testkit'
import { quote } from '../../../packages/testkit/src/backend-command.ts'
import { LOOPBACK } from '../../no-tuning/listen.ts'
import { createStopwatch } from '../../no-tuning/stopwatch.ts'
import type { TrafficCase } from '../cases/traffic-case.ts'
import { type Contestant, settingsOf } from './contestants.ts'
import { startDatabase } from './database.ts'
import { computeFigures, type Figures } from './figures.ts'
import { CENSUS_FD, createService } from './service.ts'
import { onTick } from './ticks.ts'
import { startTrace } from './trace.ts'
import { Visitors } from './visitors.ts'

const SERVER = join(import.meta.dirname, 'applications', 'server.mjs')
/** As in the simulator, the routes draw their requests from seeds that are this far apart. */
const SEED_STEP = 1_000_003

export interface LiveCase extends TrafficCase {
  /** The beginning of its tokens' names. No other case has it. */
  readonly id: string
  /** Decides the requests. */
  readonly seed: number
  /** The instances of the contestant `fixed`. */
  readonly instances?: number
  /** A real server's command. The default is a Node server that follows the scenario. */
  readonly program?: string
  /** Further keys that the program needs. */
  readonly keys?: Readonly<Record<string, unknown>>
}

export interface RunOptions {
  readonly waiter: StartedWaiter
  /** Receives the table of each service at the end. Without it, nothing is traced. */
  readonly onTrace?: ((table: string) => void) | undefined
}

export async function runCase(drawn: LiveCase, contestant: Contestant, options: RunOptions): Promise<Figures> {
  const { scenario, seed, level, calleeLevel = level } = drawn
  const { waiter, onTrace } = options
  const { now, reset } = createStopwatch()
  const routers = waiter.ports.map(port => ({ host: LOOPBACK, port }))
  const tokens = { self: `${drawn.id}-${contestant}`, callee: `${drawn.id}-${contestant}-callee` }
  await using stack = new AsyncDisposableStack()
  const needsDatabase = scenario.routes.some(route => (route.querySeconds ?? route.perSecondMax) !== undefined)
  const database = needsDatabase ? stack.use(await startDatabase(scenario, now)) : undefined
  const create = async (token: string, application: Application, fitting: number) => {
    const setup = JSON.stringify({ application, database, censusFd: CENSUS_FD, host: LOOPBACK, routers, tokens })
    const program = drawn.program ?? [process.execPath, SERVER, setup].map(quote).join(' ')
    const settings = { ...settingsOf(contestant, fitting, drawn.instances), ...drawn.keys }
    return stack.use(await createService(waiter, { token, program, settings, now }))
  }
  const callee = scenario.callee && (await create(tokens.callee, scenario.callee, calleeLevel))
  const front = await create(tokens.self, scenario.application, level)
  const visitors = scenario.routes.map((route, index) => {
    const prng = createPrng(seed + SEED_STEP * index)
    return stack.use(new Visitors({ scenario, route, prng, routers, token: front.token, now }))
  })

  reset()
  const services = callee === undefined ? [front] : [front, callee]
  const traces = onTrace === undefined ? [] : services.map(service => stack.use(startTrace(waiter, service, now)))
  const { sickness } = scenario.application
  if (sickness !== undefined)
    stack.use(setTimeout(() => front.census.sicken(sickness.kind), sickness.atSeconds * 1_000))
  await sendLoad(visitors)

  if (waiter.log().includes('WTR_NO_FREE_PORT'))
    throw new Error('Waiter had no port for a further instance. Run fewer cases at once, with --parallel.')
  const outcomes = visitors.flatMap(some => some.outcomes)
  for (const [index, trace] of traces.entries()) onTrace?.(trace.render(index === 0 ? outcomes : []))
  const lives = services.map(({ census }) => census.lives)
  return computeFigures(scenario, outcomes, lives)
}

/** Resolves when each request has its outcome. Every client has left when the grace ends. */
async function sendLoad(visitors: readonly Visitors[]): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  using _ticks = onTick(() => {
    for (const some of visitors) some.advance()
    if (visitors.every(({ isDone }) => isDone)) resolve()
  })
  await promise
}

/** A queue that only grows: the rule by itself, and what clients see of it in the simulator's world. */
import { decideOvertaking, type Overtaking } from '@waiter/scaling'
import type { Route } from '@waiter/scaling/simulation'
import t from 'tap'
import { splitLimit } from '../../leader/src/services/route-orders.ts'
import { dealPermits } from '../../slots/src/index.ts'
import type { OvertakingInput } from '../src/decide-overtaking.ts'
import { NONE } from './observations.ts'
import { run, type Sketch, within } from './world.ts'

/** The figures of each second. Requests that are `refused` arrive, but do not stay. */
interface Flow extends Partial<Omit<OvertakingInput, 'nowMs'>> {
  readonly waiting?: number
  readonly inFlight?: number
  readonly arrivals: number
  readonly sends?: number
  readonly left?: number
  readonly refused?: number
}

/** Returns the seconds of two minutes in which the newest go first. Ten requests a second get a slot by default. */
function secondsOn(flowAt: Flow | ((second: number) => Flow)): number[] {
  const seconds: number[] = []
  let state: Overtaking | undefined
  let queue: number | undefined
  for (let second = 1; second <= 120; second++) {
    const flow = typeof flowAt === 'function' ? flowAt(second) : flowAt
    const { waiting = 0, inFlight = 4, arrivals, sends = 10, left = 0, refused = 0, routes = [], ...rest } = flow
    queue = Math.max(0, (queue ?? waiting) + arrivals - sends - left - refused)
    const own = { waiting: queue, inFlight, streams: 0, arrivals, sends, left }
    const service = { healthy: 1, requested: 1, isWarmingUp: false, ...rest }
    state = decideOvertaking(state, { ...service, routes: [own, ...routes], nowMs: second * 1_000 })
    if (state?.isOn) seconds.push(second)
  }
  return seconds
}

t.test('Q3 only a long queue that goes on growing lets requests overtake', async t => {
  const busy = { waiting: 3, inFlight: 5, streams: 0, arrivals: 900, sends: 900, left: 0 }
  const rows: readonly (readonly [string, Parameters<typeof secondsOn>[0], firstSecond: number | undefined])[] = [
    ['twice as many arrive as are served', { arrivals: 20 }, 7],
    ['the same beside a busy, healthy route', { arrivals: 20, routes: [busy] }, 16],
    ['time-outs keep the queue at its length', { waiting: 200, arrivals: 20, refused: 10 }, 9],
    ['further instances start', { arrivals: 20, requested: 2 }, 68],
    ['the instance warms up', { arrivals: 20, isWarmingUp: true }, 68],
    ['no instance runs yet', { arrivals: 20, sends: 0, healthy: 0 }, undefined],
    ['a burst is worked off', { waiting: 900, arrivals: 9 }, undefined],
    ['a fixed number of clients', { waiting: 200, arrivals: 10 }, undefined],
    [
      'their requests end together',
      at => ({ waiting: 200, inFlight: 50, arrivals: at % 5 === 1 ? 50 : 0, sends: at % 5 ? 0 : 50 }),
      undefined,
    ],
    ['a short queue refuses the rest', { waiting: 5, arrivals: 20, refused: 10 }, undefined],
    ['clients leave visibly, which Q1 judges', { waiting: 200, arrivals: 20, left: 10 }, undefined],
  ]
  for (const [name, flow, expected] of rows) t.equal(secondsOn(flow)[0], expected, name)
})

t.test('Q4 no more requests overtake than the queue has grown by, and none soon after its growth', async t => {
  for (const arrivals of [11, 13, 15, 20]) {
    const growth = 120 * (arrivals - 10)
    within(t, 10 * secondsOn({ arrivals }).length, [0.6 * growth, growth], `${arrivals} a second`)
  }
  t.strictSame(
    secondsOn(at => ({ arrivals: 30, requested: at < 20 ? 1 : 2 })),
    secondsOn({ arrivals: 30 }),
    'a later start',
  )
  t.equal(secondsOn(at => ({ arrivals: at <= 60 ? 50 : 5 })).at(-1), 61)
})

const fleetOf = (routers: number) => ({ routers, delaySeconds: 0.2, dealPermits, splitLimit })
/** Each of these gives ten answers a second. */
const REPORT: Route = { name: 'report', path: '/report', querySeconds: 0.4, rate: 1 }
const JOB: Route = { name: 'job', path: '/job', waitSeconds: 0.4, spread: 0.3, rate: 1 }
const FOUR_SLOTS = { maxInstances: 1, concurrencyLevel: 4 }

t.test('Q3 some clients get timely answers although a load balancer hides that others have left', async t => {
  const overload: Sketch = {
    hidesDepartures: true,
    dependency: { querySeconds: 0.4, parallel: 4 },
    routes: [REPORT, { name: 'page', path: '/', waitSeconds: 0.02, rate: 2 }],
    load: [
      { seconds: 8, rate: 5 },
      { seconds: 60, rate: 20 },
    ],
  }
  for (const routers of [1, 6]) {
    const { waits, share } = run(overload, { fleet: fleetOf(routers) })
    within(t, waits(28, 68, 'report').filter(Number.isFinite).length / 40, [3, 6], `${routers}: reports a second`)
    within(t, share(28, 68, 'page'), [0.99, 1], `${routers}: the healthy route`)
  }
})

t.test('Q4 patient clients wait no longer than the slowest would in order of arrival', async t => {
  for (const rate of [13, 20, 35]) {
    const load = [
      { seconds: 30, rate },
      { seconds: 60, rate: 5 },
    ]
    const [tuned, inOrder] = [true, false].map(isAutoTuned =>
      run({ routes: [JOB], load, patienceSeconds: NONE }, { spec: FOUR_SLOTS, isAutoTuned }),
    )
    t.ok(tuned!.states.some(({ isNewestFirst }) => isNewestFirst))
    within(t, Math.max(...tuned!.waits()) - Math.max(...inOrder!.waits()), [-NONE, 2], `${rate} a second`)
  }
})

t.test('Q3 bursts, cold starts and a queue that waits for new instances keep their order', async t => {
  const burst = (fromSeconds: number): Route => ({
    ...JOB,
    rate: 0,
    fromSeconds,
    waves: { count: 300, everySeconds: 999 },
  })
  const cold = { startWaitSeconds: 30, warmUp: { requests: 20, factor: 5 } }
  const rise = [
    { seconds: 30, rate: 3 },
    { seconds: 40, rate: 30 },
  ]
  const rows: readonly (readonly [string, Sketch, maxInstances: number])[] = [
    ['a burst beside a high load', { routes: [JOB, burst(5)], load: [{ seconds: 60, rate: 9 }] }, 1],
    ['a cold start', { application: cold, routes: [JOB, burst(0)], load: [{ seconds: 70, rate: 5 }] }, 1],
    ['a fixed number of clients', { routes: [{ ...JOB, rate: 0, clients: 100 }], load: [{ seconds: 40, rate: 1 }] }, 1],
    ['slow starts', { application: { startWaitSeconds: 25 }, routes: [JOB], load: rise }, 20],
  ]
  for (const [name, sketch, maxInstances] of rows) {
    const spec = { ...FOUR_SLOTS, maxInstances }
    const { states, share } = run({ ...sketch, patienceSeconds: NONE }, { spec, fleet: fleetOf(4) })
    t.ok(
      states.some(({ waiting }) => waiting > 50),
      `${name}: a queue`,
    )
    t.strictSame([states.filter(({ isNewestFirst }) => isNewestFirst).length, share()], [0, 1], name)
  }
})

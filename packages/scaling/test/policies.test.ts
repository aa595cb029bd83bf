import {
  adaptivePolicy,
  type KpaSettings,
  kpaPolicy,
  POLICIES,
  type PolicyInput,
  type ScaleDecision,
  type ScaleSpec,
  type ScalingPolicy,
} from '@waiter/scaling'
import { simulate, WorkloadBuilder } from '@waiter/scaling/simulator'
import * as fc from 'fast-check'
import t from 'tap'
import { PolicyDriver } from './policy-driver.ts'
import { SPEC } from './simulate.ts'

const RUNS = { seed: 1, numRuns: process.env.TEST_LONG ? 5_000 : 150 }
const hundredths = (min: number, max: number) =>
  fc.integer({ min: min * 100, max: max * 100 }).map(value => value / 100)
const loads = fc.oneof(fc.constant(0), fc.nat(5), fc.nat(120))
const histories = fc.record({
  spec: fc.record({
    minInstances: fc.constantFrom(0, 0, 1, 3),
    maxInstances: fc.constantFrom(3, 20, 500),
    concurrencyLevel: fc.constantFrom(1, 4, 50),
    price: fc.constantFrom(2, 5, 15, 100),
    wear: fc.constantFrom(0, 3, 10),
  }),
  startSeconds: fc.constantFrom(0.05, 2, 20),
  steps: fc.array(
    fc.record({ seconds: fc.oneof(hundredths(0, 1), hundredths(0, 200)), load: loads, starting: fc.nat(3) }),
    { minLength: 1, maxLength: 30, size: 'max' },
  ),
})
type History = typeof histories extends fc.Arbitrary<infer Value> ? Value : never

function replay<Memory>(policy: ScalingPolicy<Memory>, { spec, steps, startSeconds }: History): PolicyDriver<Memory> {
  const driver = new PolicyDriver(policy, spec)
  for (const { seconds, load, starting } of steps)
    driver.step(seconds, load, {
      ...driver.inputAfter(seconds, load, Math.max(0, driver.instances - starting)),
      startSeconds,
    })
  return driver
}

/** Tests a claim about the state after any history, and any next load. */
function always<Memory>(
  title: string,
  policy: ScalingPolicy<Memory>,
  holds: (driver: PolicyDriver<Memory>, load: number, history: History) => boolean,
): void {
  void t.test(`${title} (${policy.name})`, async t => {
    const property = fc.property(histories, loads, (history, load) => holds(replay(policy, history), load, history))
    await t.resolves(fc.assert(property, RUNS))
  })
}

const coldStartOf = ({ spec, startSeconds }: History) => startSeconds * (1 + spec.price) + spec.wear

for (const policy of [POLICIES.adaptive, POLICIES.kpa]) {
  always('P1 the answer is within the bounds, and a request gets an instance', policy, (driver, load, { spec }) => {
    const { decision, nextSeconds } = driver.step(0.1, load)
    const fewest = Math.max(spec.minInstances, Math.min(1, load))
    return (
      Number.isInteger(decision.scaleTo) &&
      decision.scaleTo >= fewest &&
      decision.scaleTo <= spec.maxInstances &&
      nextSeconds >= 0
    )
  })
  always('P2 equal input gives an equal outcome, and is not changed', policy, (driver, load) => {
    const input = driver.inputAfter(3, load)
    const texts = () => JSON.stringify(input) + JSON.stringify(policy.decide(input))
    const first = texts()
    return texts() === first
  })
  always('P3 the reason is one sentence with numbers and the action', policy, driver =>
    [...driver.changes, driver.last!.decision].every(
      ({ reason }) =>
        /\d.*: (no change|start \d+|stop \d+)\.$/.test(reason) && !/NaN|Infinity|undefined|\. /.test(reason),
    ),
  )
  always('P4 an unused service ends at its minimum and needs no more decisions', policy, (driver, _, { spec }) => {
    driver.hold(0, 100_000)
    return driver.instances === spec.minInstances && driver.last!.nextSeconds === Number.POSITIVE_INFINITY
  })
  void t.test(`P5 an expired instance is replaced before it stops (${policy.name})`, async t => {
    const driver = new PolicyDriver(policy, { concurrencyLevel: 10 }).hold(1, 10)
    const step = () =>
      driver.step(1, 1, { snapshot: { ...driver.inputAfter(1, 1).snapshot, expiredHealthy: 1 } }).decision
    t.match(step().reason, /need 1 replacement: start 1\.$/)
    t.equal(step().amount, -1)
  })
}

always('A1 instances that the load needs are not stopped', adaptivePolicy, (driver, load, { spec }) => {
  const fewest = Math.min(driver.instances, Math.ceil(load / spec.concurrencyLevel))
  return driver.step(500, load).decision.scaleTo >= fewest
})

always('A2 more outstanding requests never lead to fewer instances', adaptivePolicy, (driver, load) => {
  const answers = [0, 1, 7, 100].map(
    more => adaptivePolicy.decide(driver.inputAfter(0.5, load + more)).decision.scaleTo,
  )
  return answers.every((answer, index) => answer >= (answers[index - 1] ?? 0))
})

always(
  'A3 balances are bounded, and idle instances are gone when they are spent',
  adaptivePolicy,
  (driver, _, history) => {
    const most = coldStartOf(history) + 0.01
    const isBounded = driver.last!.memory.accounts.every(balance => balance >= 0 && balance <= most)
    const from = driver.now
    driver.hold(0, 2 * most)
    const fewest = Math.max(1, history.spec.minInstances)
    const gone = driver.changes[driver.changes.findLastIndex(({ to }) => to > fewest) + 1]
    return (
      isBounded &&
      driver.instances <= fewest &&
      (driver.changes.every(({ to }) => to <= fewest) || gone!.at <= from + most)
    )
  },
)

always('A4 two half steps book the same as one step', adaptivePolicy, (driver, load, { spec }) => {
  const served = Math.min(
    load,
    driver.last!.memory.wanted * spec.concurrencyLevel,
    driver.instances * spec.concurrencyLevel,
  )
  driver.step(0, served)
  const whole = adaptivePolicy.decide(driver.inputAfter(1, served)).memory.accounts
  driver.step(0.5, served)
  const halves = driver.step(0.5, served).memory.accounts
  return whole.length === halves.length && whole.every((balance, index) => Math.abs(balance - halves[index]!) < 1e-6)
})

always('A4 under constant load the answer stops changing', adaptivePolicy, (driver, load, history) => {
  const { length } = driver.hold(load + 1, coldStartOf(history) + 600).changes
  return driver.hold(load + 1, 100, 7).changes.length === length
})

function afterOneRequest(startSeconds: number) {
  const driver = new PolicyDriver(adaptivePolicy)
  driver.step(0, 1, { startSeconds })
  return driver
}

void t.test('A5 without data, the last instance stays about as long as a cold start costs', async t => {
  const property = fc.property(fc.oneof(hundredths(0.01, 3), hundredths(3, 300)), startSeconds => {
    const share = afterOneRequest(startSeconds).hold(0, 10_000).changes[1]!.at / (16 * startSeconds + 10)
    return share >= 0.8 && share <= 1.2
  })
  await t.resolves(fc.assert(property, RUNS))
})

function afterEqualPauses(startSeconds: number, pause: number) {
  return afterPauses(startSeconds, new Array<number>(100).fill(pause))
}

function afterPauses(startSeconds: number, pauses: readonly number[]) {
  const driver = afterOneRequest(startSeconds)
  for (const pause of pauses) driver.hold(0, pause).hold(1, 1)
  driver.changes.length = 0
  driver.now = 0
  return driver
}

void t.test('A6 no instance idles through recurring long pauses', async t => {
  const property = fc.property(hundredths(0.05, 30), hundredths(1.25, 50), (startSeconds, factor) => {
    const pause = factor * (16 * startSeconds + 10)
    return afterEqualPauses(startSeconds, pause).hold(0, pause).changes[0]?.to === 0
  })
  await t.resolves(fc.assert(property, { ...RUNS, numRuns: Math.floor(RUNS.numRuns / 5) }))
})

void t.test('A6 an instance is ready before a recurring pause ends', async t => {
  const { changes } = afterEqualPauses(20, 600).hold(0, 600)
  t.strictSame(
    changes.map(({ to }) => to),
    [0, 1],
  )
  t.ok(changes[1]!.at > 400 && changes[1]!.at <= 580)
  t.match(changes[1]!.reason, /^Idle for 8 min; 100 % of recent pauses ended after 9 min to 12 min, .*: start 1\.$/)
  t.match(changes[0]!.reason, /9 min to 12 min, so no instance is needed until shortly before then: stop 1\.$/)
})

void t.test('A6 fewer than three similar pauses change nothing', async t => {
  const courseAfter = (startSeconds: number, pauses: readonly number[]) =>
    afterPauses(startSeconds, pauses)
      .hold(0, 10_000)
      .changes.map(({ at, to }) => `${at.toFixed(1)}s:${to}`)
      .join(' ')
  const twoPauses = fc.array(hundredths(1, 2_000), { maxLength: 2 })
  const property = fc.property(
    fc.constantFrom(0.05, 2, 20),
    twoPauses,
    (startSeconds, pauses) => courseAfter(startSeconds, pauses) === courseAfter(startSeconds, []),
  )
  await t.resolves(fc.assert(property, RUNS))
  t.equal(courseAfter(2, [70, 300, 1_500, 75, 6_000]), courseAfter(2, []), 'nor do many that differ')
  t.match(courseAfter(2, [70, 75, 68]), /^\d\.\ds:0 \d\d\.\ds:1 \d\d\.\ds:0$/, 'the third makes a habit')
})

always('A7 the memory is bounded whatever the traffic', adaptivePolicy, driver => {
  driver.step(1, 0)
  driver.step(1e7, 1e6)
  const { memory } = driver.step(10, 1e6)
  return memory.accounts.length < 2_000 && adaptivePolicy.learned!(memory).length <= 40
})

void t.test('A8 a new leader continues the plan, and keeps running instances for a while', async t => {
  const old = afterEqualPauses(20, 600)
  const next = new PolicyDriver(adaptivePolicy)
  next.step(0, 0, { restored: { learned: adaptivePolicy.learned!(old.last!.memory), idleSeconds: 300 } })
  t.equal(next.hold(0, 300).changes[0]!.at + 300, old.hold(0, 600).changes[1]!.at)

  const busy = new PolicyDriver(adaptivePolicy)
  busy.instances = 5
  busy.step(0, 1, { restored: { learned: [Number.NaN, -1], idleSeconds: -5 } })
  t.match(busy.hold(1, 100).changes, [{ at: 34, to: 1 }], 'damaged numbers are ignored')
})

void t.test('A9 an instance starts when the waiting has cost as much as a start', async t => {
  const startsAt = (spec: Partial<ScaleSpec>) =>
    new PolicyDriver(adaptivePolicy, spec).hold(1, 0).hold(2, 5).changes[1]!
  t.equal(startsAt({ price: 25 }).at, 12 / 24)
  t.equal(startsAt({ price: 25, wear: 4 }).at, 6 / 24)
  t.equal(
    startsAt({ price: 25 }).reason,
    '2 requests (1 waiting) on 1 instance with 1 slot; instance 2 saves waiting worth 17.5 instance-seconds, and a start costs 12.0: start 1.',
  )
  t.ok(afterOneRequest(2).hold(0, 0).step(0.1, 100).decision.amount > 16, 'a long queue starts instances at once')
})

/** 10 requests arrive each second, and for 20 s no instance becomes healthy. */
function duringSlowStart(more: Pick<PolicyInput<unknown>, 'startSeconds' | 'restored'>) {
  const driver = new PolicyDriver(adaptivePolicy)
  for (let load = 1; load <= 200; load++) driver.step(0.1, load, { ...driver.inputAfter(0.1, load, 0), ...more })
  return driver
}

/** What a previous leader has stored after 100 answers. */
const knowing = (startSeconds: number, serviceSeconds: number) => ({
  restored: { learned: [startSeconds, 100 * serviceSeconds, 100], idleSeconds: 0 },
})

void t.test('A10 a backlog gets extra instances, but not one for each request', async t => {
  const { instances, last } = duringSlowStart(knowing(20, 2))
  t.ok(instances > 2 * last!.memory.estimates.offered && instances < 180, `${instances} instances`)
})

void t.test('A11 instances for a backlog stop when it is gone', async t => {
  const driver = duringSlowStart(knowing(20, 2))
  const lasting = Math.ceil(1.25 * driver.last!.memory.estimates.offered)
  t.ok(driver.instances > 2 * lasting)
  t.ok(Math.abs(driver.hold(0, 0).instances - lasting) <= 1, `${driver.instances} instances`)
})

void t.test('A11 instances that were started for a guessed service time get no credit', async t => {
  t.equal(duringSlowStart({ startSeconds: 20 }).hold(0, 0).instances, 1)
})

void t.test('A12 until a start is measured, it takes at least as long as requests have waited', async t => {
  t.match(duringSlowStart(knowing(0, 2)).changes.at(-1)!.reason, /a start costs 29\.\d/)
})

void t.test('A13 the gaps within a burst do not erase the pauses between bursts', async t => {
  const driver = afterEqualPauses(20, 600)
  for (let gap = 0; gap < 500; gap++) driver.hold(0, 0.2).hold(1, 0.1)
  t.equal(driver.hold(0, 300).instances, 0)
  t.equal(driver.hold(0, 280).instances, 1)
})

void t.test('A14 a load just above the capacity of one instance keeps two', async t => {
  const driver = afterOneRequest(2).hold(2, 10)
  for (let second = 0; second < 300; second++) driver.hold(2, 0.02).hold(1, 0.98)
  t.equal(driver.changes.length, 2)
  t.match(driver.last!.decision.reason, /the average load of 1\.0\d+ needs 2 instances/)
  t.equal(driver.hold(1, 60).instances, 1)
})

/** Reports `rate` arrivals per second and `load` outstanding requests, ten times a second. */
function serve<Memory>(
  driver: PolicyDriver<Memory>,
  seconds: number,
  rate: (seconds: number) => number,
  load: (seconds: number) => number,
) {
  for (let tenth = 1; tenth <= 10 * seconds; tenth++) {
    const [arrivals, outstanding] = [rate(tenth / 10) / 10, Math.round(load(tenth / 10))]
    driver.step(0.1, outstanding, { traffic: { requestSeconds: driver.outstanding / 10, arrivals, answers: arrivals } })
  }
  return driver
}

/** A new leader finds `load` requests of `serviceSeconds` on `instances` instances. */
function takeOver(instances: number, load: number, startSeconds: number, serviceSeconds: number) {
  const driver = new PolicyDriver(adaptivePolicy, { maxInstances: 1_000 })
  driver.instances = instances
  const traffic = { requestSeconds: 0, arrivals: 0, answers: 0 }
  driver.step(0, load, { ...knowing(startSeconds, serviceSeconds), traffic })
  return driver
}

void t.test('A9 a short queue starts an instance at once if the usual load leaves no slot to shorten it', async t => {
  const startsAfter = (usualLoad: number) => takeOver(20, usualLoad, 1, 5).step(0.1, 21).decision.amount
  t.strictSame([startsAfter(10), startsAfter(19)], [0, 1])
})

void t.test('A3 a started instance idles for the waiting of a cold start, and a third of a start', async t => {
  const { changes } = afterOneRequest(2).hold(2, 60, 1).hold(0, 40)
  t.equal(Math.round(changes.find(({ at }) => at > 60)!.at), 60 + 15 * 2 + 12 / 3)
})

void t.test('A15 instances start ahead of a steady rise', async t => {
  const rising = (seconds: number) => 100 + 5 * seconds
  const driver = serve(takeOver(100, 100, 20, 1), 60, rising, rising)
  t.ok(driver.instances > rising(80) && driver.instances < rising(100), `${driver.instances} instances`)
  t.match(driver.changes.at(-1)!.reason, /; the load is rising to 5\d\d\.\d, which needs 5\d\d instances: start \d\.$/)
})

void t.test('A15 a new leader does not mistake the existing load for a rise', async t => {
  const steady = () => 100
  t.strictSame(serve(takeOver(100, 100, 20, 1), 60, steady, steady).changes, [])
})

void t.test('A15 a fixed number of clients gets no more instances when it sends faster', async t => {
  const [rate, clients] = [(seconds: number) => 30 + 10 * seconds, () => 30]
  t.strictSame(serve(takeOver(30, 30, 2, 1), 30, rate, clients).changes, [])
})

void t.test('A16 spare instances stay for the peaks of a random load, but not for an even load', async t => {
  const rate = () => 5
  const varying = serve(takeOver(50, 25, 2, 5), 600, rate, seconds => 25 + 5 * Math.sin(seconds / 3))
  t.equal(varying.instances, 34)
  t.match(varying.last!.decision.reason, /instance 34 stays for the peaks of a load that is usually 2\d\.\d/)
  t.equal(serve(varying, 600, rate, () => 25).instances, 25)
})

void t.test('A17 credit is given up in a pause that is expected to outlast it', async t => {
  const driver = afterEqualPauses(2, 600).hold(5, 10, 1)
  t.equal(driver.instances, 5)
  t.equal(driver.hold(0, 1).instances, 0)
  t.equal(afterOneRequest(2).hold(0, 0).hold(5, 10, 1).hold(0, 1).instances, 5, 'it is kept without data')
  t.equal(afterEqualPauses(20, 300).hold(5, 60, 1).hold(0, 290).instances, 5, 'it is kept if it lasts')
})

void t.test('A18 the service time is right for short requests, also between large reports', async t => {
  const driver = afterOneRequest(20)
  for (let tenth = 1; tenth <= 600; tenth++) {
    const answers = tenth % 3 === 0 ? 300 : 0
    driver.step(0.1, 1, { traffic: { requestSeconds: 0.1, arrivals: answers, answers } })
    if (tenth < 598) continue
    const serviceSeconds = driver.last!.memory.estimates.demand.serviceSeconds
    t.ok(Math.abs(serviceSeconds - 0.001) < 0.000_05, `${serviceSeconds} s`)
  }
})

/** Returns the numbers of instances in the first `seconds` of a new service that gets 200 requests a second for 20 s. */
function surpriseNewService(durationSeconds: number, startSeconds: number, seconds: number) {
  const builder = new WorkloadBuilder()
  for (let request = 0; request < 4_000; request++) builder.add('', request / 200, durationSeconds)
  const changes: ScaleDecision[] = []
  simulate(builder.build(), {
    ...{ policy: POLICIES.adaptive, spec: { ...SPEC, minInstances: 0, maxInstances: 500, concurrencyLevel: 10 } },
    ...{ startSeconds, startSpread: 0, idleTimeoutSeconds: Number.POSITIVE_INFINITY, seed: 1 },
    onChange: (at, decision) => void (at <= seconds && changes.push(decision)),
  })
  return changes.map(({ scaleTo }) => scaleTo)
}

void t.test('H14 a new service at most doubles its instances beyond 16, however slowly they start', async t => {
  for (const startSeconds of [2, 5, 12, 60]) {
    const counts = surpriseNewService(0.1, startSeconds, startSeconds)
    t.ok(counts.length > 0 && counts.every((count, index) => count <= Math.max(16, 2 * (counts[index - 1] ?? 0))))
  }
})

void t.test('H14 a new service with slow requests gets more instances before the first answer', async t => {
  t.ok(Math.max(...surpriseNewService(30, 12, 16)) > 100)
})

void t.test('P3 the reason for a stop in a pause names the instance', async t => {
  const { changes } = afterOneRequest(2).hold(0, 0).hold(2, 1).hold(0, 30)
  t.match(changes.at(-1)!.reason, /^Idle for 14 s; instance 2 is idle and has used up its credit; .*: stop 1\.$/)
})

const kpa = (settings: Partial<KpaSettings> = {}) =>
  new PolicyDriver(kpaPolicy, { concurrencyLevel: 10, kpa: settings })
const courseOf = (driver: Pick<PolicyDriver<unknown>, 'changes'>) =>
  driver.changes.map(({ at, to }) => `${Math.round(at)}s:${to}`).join(' ')

for (const [title, run, expected] of [
  ['KP1 the target is 70 % of the concurrency level', () => kpa().hold(70, 200), '0s:1 2s:10'],
  ['KP1 a lower target counts', () => kpa({ target: 5, targetUtilizationPercentage: 100 }).hold(70, 9), '0s:1 2s:14'],
  ['KP1 a higher target does not', () => kpa({ target: 50 }).hold(70, 9), '0s:1 2s:10'],
  ['KP1 rps counts arrivals', () => kpa({ metric: 'rps', target: 10 }).hold(70, 9), '0s:1 2s:5'],
  ['KP2 a small rise follows the stable window', () => kpa().hold(70, 100).hold(84, 99), '0s:1 2s:10 102s:11 132s:12'],
  // The weights of 2, 4 and 6 seconds add up to 0.36, 0.59 and 0.74.
  [
    'KP2 weights favour recent seconds',
    () => kpa({ aggregation: 'weighted-exponential', panicWindowPercentage: 100 }).hold(70, 6),
    '0s:1 2s:4 4s:6 6s:8',
  ],
  ['KP3 a large rise follows the panic window', () => kpa().hold(7, 100).hold(70, 20), '0s:1 102s:4 104s:7 106s:10'],
  ['KP3 panic holds its peak for a window', () => kpa().hold(70, 2).hold(0, 62), '0s:1 2s:10 64s:5'],
  [
    'KP4 a tick at most halves the instances',
    () => kpa().hold(70, 2).hold(0, 99),
    '0s:1 2s:10 64s:5 66s:2 68s:1 70s:0',
  ],
  ['KP4 the scale-up rate limits growth', () => kpa({ maxScaleUpRate: 3 }).hold(70, 9), '0s:1 2s:3 4s:9 6s:10'],
  [
    'KP5 the delay keeps the maximum',
    () => kpa({ scaleDownDelaySecs: 30 }).hold(70, 2).hold(0, 99),
    '0s:1 2s:10 92s:5',
  ],
  ['KP6 the last instance stops when the window is empty', () => kpa().hold(1, 10).hold(0, 200), '0s:1 70s:0'],
  [
    'KP6 retention keeps it longer',
    () => kpa({ scaleToZeroRetentionSecs: 30 }).hold(1, 10).hold(0, 200),
    '0s:1 100s:0',
  ],
  [
    'KP6 the window starts again after zero',
    () => kpa({ panicThresholdPercentage: 1_000 }).hold(1, 10).hold(0, 91).hold(21, 9),
    '0s:1 70s:0 101s:1 103s:3',
  ],
  ['KP7 the initial scale holds until it is reached', () => kpa({ initialScale: 4 }).hold(1, 9), '0s:4 2s:2 4s:1'],
  ['KP7 the activation scale holds while there is load', () => kpa({ activationScale: 3 }).hold(1, 99), '0s:1 2s:3'],
  ['KP8 a new leader starts in panic mode', () => Object.assign(kpa(), { instances: 8 }).hold(1, 62), '62s:4'],
  [
    'KP9 an idle service can panic again when it has shrunk',
    () => kpa().hold(8, 2).hold(0, 57.7).hold(213, 0.5).hold(0, 7),
    '0s:1 2s:2 62s:3 64s:1 66s:2',
  ],
] as const)
  void t.test(title, async t => {
    t.equal(courseOf(run()), expected)
  })

void t.test(
  'KP6 the instance stays for a window, although the leader sets a minimum only during the request',
  async t => {
    for (const isStartedAhead of [false, true]) {
      const driver = kpa().hold(1, 10).hold(0, 90)
      driver.spec = { ...driver.spec, minInstances: 1 }
      if (isStartedAhead) driver.hold(0, 0.25)
      driver.hold(1, 0.25)
      driver.spec = { ...driver.spec, minInstances: 0 }
      t.equal(courseOf(driver.hold(0, 100)), '0s:1 70s:0 100s:1 162s:0')
    }
  },
)

always('KP9 skipped ticks change nothing', kpaPolicy, (driver, load, history) => {
  const eager = replay(kpaPolicy, history).hold(load, 0.5).hold(0, 150, 0.4)
  const { changes } = driver.hold(load, 0.5).hold(0, 150)
  return (
    changes.length === eager.changes.length &&
    changes.every(
      ({ at, to }, index) => to === eager.changes[index]!.to && Math.abs(at - eager.changes[index]!.at) < 0.01,
    )
  )
})

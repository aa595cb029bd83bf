/** What the whole learner orders and reports, on single observations. */
import { ServiceLearner, slotsOfInstance } from '@waiter/scaling'
import t from 'tap'
import { Probe, readProbe } from '../src/learner/probe.ts'
import {
  answered,
  CALM,
  limitOf,
  NONE,
  pass,
  repeat,
  STALL,
  seenOf,
  TICK,
  warmLearner,
  workOf,
} from './observations.ts'
import { within } from './world.ts'

const PAGE = answered(5, 0.02, { route: '/page' })
const LATE = answered(10, 1)
const BLOCKED = { probeSeconds: 1 }

const stalled = (changes = {}) => pass(warmLearner(changes), 8, [STALL], changes)

t.test('H4 a late route gets a limit only with evidence of a queue, or if its clients are harmed', async t => {
  for (const [name, work, changes, range] of [
    ['it is merely late', LATE, {}, [NONE, NONE]],
    ['a probe waits', LATE, BLOCKED, [100, 150]],
    ['patient clients wait for long', answered(1, 15), {}, [150, 400]],
    ['requests belong to sessions', LATE, { ...BLOCKED, hasSessions: true }, [NONE, NONE]],
  ] as const) {
    const learner = warmLearner()
    let first = NONE
    repeat(3, () => {
      if (first === NONE) first = limitOf(pass(learner, TICK, [work], changes))
    })
    within(t, first, range, name)
  }
})

t.test('H4 a silence raises a limit that holds requests back, and never lowers it', async t => {
  const learner = pass(warmLearner(), TICK, [workOf({ inFlight: 30 })], BLOCKED)
  const limits = [limitOf(learner)]
  repeat(5, () => {
    pass(learner, TICK, [workOf({ inFlight: limits.at(-1)!, waiting: 500 })], { concurrencyLevel: 100_000 })
    limits.push(limitOf(learner))
  })
  t.ok(limits.every((limit, index) => limit >= (limits[index - 1] ?? 0)))
  within(t, limits.at(-1)! / limits[0]!, [4, 100], 'growth')
})

t.test('H4 hanging requests are no reason for a limit while most others are as quick as usual', async t => {
  for (const [quick, isLimited] of [
    [9, false],
    [6, false],
    [2, true],
  ] as const) {
    const mixed = answered(quick, 0.06, { inFlight: 50 * (10 - quick), arrivals: 10, sends: 10, dropped: 10 - quick })
    const learner = pass(pass(new ServiceLearner(), 10, [answered(10, 0.06)]), 30, [mixed])
    t.equal(limitOf(learner) < NONE, isLimited, `${quick} of 10 are quick`)
  }
})

t.test('H6 a limit without a queue ends within seconds', async t => {
  const learner = pass(warmLearner(), 0.2, [LATE], BLOCKED)
  t.ok(limitOf(learner) < NONE)
  t.equal(limitOf(pass(learner, 5, [CALM])), NONE)
})

t.test('H6 a limit that has had a queue stays while a backlog waits', async t => {
  for (const waiting of [0, 500])
    t.equal(limitOf(pass(stalled(), 10, [{ ...CALM, waiting }])) < NONE, waiting > 0, `${waiting} wait`)
})

t.test('H7 the limit falls while clients leave silent instances, and answers end that', async t => {
  const learner = stalled()
  within(t, limitOf(learner), [1, 4], 'in the stall')
  t.match(learner.finding, { isStalled: true, hold: { evidence: 'stall', routes: ['/'], waiting: 50 } })
  pass(learner, 1, [answered(1, 0.1, { waiting: 50 })])
  t.equal(learner.finding.isStalled, undefined)
  within(t, limitOf(learner), [6, NONE], 'after the answers')
})

t.test('H7 a stall also ends if no client leaves for a while, because requests fail or hang', async t => {
  for (const work of [workOf({ inFlight: 1, arrivals: 1, sends: 1 }), workOf({ inFlight: 2, waiting: 50 })]) {
    const learner = stalled()
    t.ok(pass(learner, 5, [work]).finding.isStalled)
    t.notOk(pass(learner, 25, [work]).finding.isStalled)
    within(t, limitOf(learner), [6, NONE], 'limit')
  }
})

t.test('H8 streams that have had their answer never use up a limit', async t => {
  const learner = pass(new ServiceLearner(), 10, [answered(10, 0.1, { streams: 40, inFlight: 50 })])
  pass(learner, 8, [{ ...STALL, streams: 40, inFlight: 70, inFlightSeconds: 70 * TICK }])
  t.ok(learner.finding.isStalled)
  within(t, limitOf(learner), [41, 45], 'limit')
})

t.test('H8 a limit is given as slots only while instances are steady and no other route has requests', async t => {
  const alone = pass(stalled(), 10, [STALL])
  t.strictSame([alone.slots < NONE, alone.routeLimit], [true, undefined])
  const expected = [NONE, { routes: ['/'], inFlight: alone.slots, isExact: true }]
  for (const [name, { slots, routeLimit }] of Object.entries({
    'another route': pass(stalled(), 10, [STALL, PAGE]),
    'a start': pass(stalled(), 10, [STALL], { requested: 2 }),
    'more instances than permits': pass(stalled({ healthy: 50 }), 10, [STALL], { healthy: 50 }),
  }))
    t.strictSame([slots, routeLimit], expected, name)
})

/** A route answers a few requests at once. Then ten a second take 1 s each, and none of them queues. */
function afterQuickFirstAnswers(): { learner: ServiceLearner; tick(answers: number, healthy: number): void } {
  const learner = pass(pass(new ServiceLearner(), 0.2, [answered(2, 0.002)]), 5, [workOf()])
  const tick = (answers: number, healthy: number): void => {
    const routes = [answered(answers, 1, { arrivals: 1, sends: 1, inFlight: 10 })]
    learner.observe(seenOf({ routes, healthy }))
  }
  return { learner, tick }
}

t.test('H8 a limit that was never cut takes no slots, which a new leader might be unable to give back', async t => {
  const { learner, tick } = afterQuickFirstAnswers()
  repeat(1, () => tick(0, 1))
  // No instance starts, so no verdict corrects the base.
  repeat(20, () => tick(1, 1))
  t.match([learner.slots, learner.routeLimit], [NONE, { routes: ['/'], isExact: false }])
})

t.test(
  'H9 a verdict corrects a base that is too low, even if answers are missing by chance at that moment',
  async t => {
    for (let gapAt = 25; gapAt < 45; gapAt++) {
      const { learner, tick } = afterQuickFirstAnswers()
      repeat(1, () => tick(0, 1))
      for (let at = 0; at < 80; at++) tick(at === gapAt || at === gapAt + 1 ? 0 : 1, Math.max(1, learner.scaleOut))
      t.equal(limitOf(learner), NONE, `a gap after ${gapAt} ticks`)
    }
  },
)

t.test('H19 a first answer that was slow by chance does not cost the level that a step has shown', async t => {
  const learner = pass(warmLearner(), 0.7, [LATE], BLOCKED)
  const healthy = learner.scaleOut
  const { level, reserve } = pass(learner, 2, [answered(30, 0.1)], { healthy })
  t.ok(level < NONE && reserve > 0, 'the step has helped')
  pass(learner, 2, [CALM], { healthy, isWarmingUp: true })
  t.strictSame([learner.slotsEach, learner.reserve], [level, reserve])
})

t.test('H8 a route that is well leaves a limit that it shares with a late one', async t => {
  const page = answered(1, 0.1, { route: '/page' })
  const learner = pass(pass(new ServiceLearner(), 10, [CALM, page]), 0.5, [LATE, page], BLOCKED)
  t.strictSame(learner.routeLimit?.routes, ['/', '/page'])
  t.strictSame(pass(learner, 1.5, [LATE, page]).routeLimit?.routes, ['/'])
})

t.test('H8 the newest requests go first only while limited routes lose clients', async t => {
  const holding = pass(warmLearner(), 1, [{ ...LATE, waiting: 50 }], BLOCKED)
  t.strictSame(
    [warmLearner(), holding, stalled()].map(({ isLosingClients }) => isLosingClients),
    [false, false, true],
  )
})

t.test('H8 slots are shared evenly, and each instance gets 1 to concurrency-level', async t => {
  for (const [slots, expected] of [
    [8, [3, 3, 2]],
    [1, [1, 1, 1]],
    [NONE, [5, 5, 5]],
  ] as const)
    t.strictSame(
      [0, 1, 2].map(index => slotsOfInstance(slots, index, 3, 5)),
      expected,
    )
})

t.test('H15 a probe counts if it has waited noticeably, and only for a moment', async t => {
  const probe = new Probe()
  const states = [
    [0.01, TICK],
    [0.5, TICK],
    [0, TICK],
    [0, 5],
  ].map(([probeSeconds, seconds]) => {
    probe.observe(seenOf({ probeSeconds: probeSeconds!, seconds: seconds! }))
    return probe.hasWaited
  })
  t.strictSame(states, [false, true, true, false])
})

t.test('H15 a service is probed only under pressure, and not with a stated or fitting level', async t => {
  for (const [name, work, changes, expected] of [
    ['a late route', LATE, {}, true],
    ['more requests than ever', answered(40, 0.1), {}, true],
    ['fewer requests than it has served', answered(4, 0.1), {}, false],
    ['a fitting level', LATE, { concurrencyLevel: 8 }, false],
    ['stated workers', LATE, { statedWorkers: 16 }, false],
    ['no auto-tune', LATE, { isTuned: false }, false],
  ] as const)
    t.equal(pass(warmLearner(changes), 0.5, [work], changes).isProbing, expected, name)
})

t.test('H15 a silence raises no limit while the probe waits', async t => {
  const backlog = [workOf({ inFlight: 20, waiting: 100 })]
  const learner = pass(warmLearner(), TICK, backlog, BLOCKED)
  const first = limitOf(learner)
  t.equal(limitOf(pass(learner, 3, backlog, BLOCKED)), first)
  t.ok(limitOf(pass(learner, 1.5, backlog)) > first)
})

t.test('H18 a late route gets further instances within a second, and its requests are spread', async t => {
  for (const hasSessions of [false, true]) {
    const { scaleOut, isSpread, slotsEach } = pass(warmLearner(), 0.8, [LATE], { hasSessions })
    t.strictSame([scaleOut >= 2, isSpread, slotsEach], [true, true, NONE], `sessions: ${hasSessions}`)
  }
})

t.test('H8 H10 the finding names the rule that has decided, with a reason', async t => {
  const reserved = new ServiceLearner()
  reserved.recall({ reserve: 4 })
  const stepping = pass(warmLearner(), 0.5, [LATE], { ...BLOCKED, requested: 1 })
  t.equal(warmLearner().finding.rule, undefined)
  for (const [name, { finding }] of Object.entries({
    'slow-start': pass(new ServiceLearner(), 1, [workOf({ waiting: 9 })], { healthy: 0 }),
    'scale-out': pass(warmLearner(), 0.8, [LATE]),
    'no-more-work': pass(warmLearner(), TICK, [LATE], BLOCKED),
    'room-for-new-instances': pass(stepping, TICK, [LATE], { ...BLOCKED, healthy: 2, fullest: 100 }),
    stall: stalled(),
    reserve: pass(reserved, 1, [CALM], { healthy: 4 }),
    level: pass(new ServiceLearner(), 1, [], { statedWorkers: 8 }),
  })) {
    t.equal(finding.rule?.name, name)
    t.match(finding.rule?.reason, /^[A-Z].{20,}\.$/)
  }
})

t.test('H15 a probe says nothing while answers are brisk', async t => {
  const seen = seenOf({ probeSeconds: 0.3 })
  t.strictSame([readProbe(seen, 30), readProbe(seen, 400)], [0.3, 0])
})

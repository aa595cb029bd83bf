/** How the refusals of a full instance become a level, and those of a rate limit do not. */
import { type RouteWork, ServiceLearner } from '@waiter/scaling'
import t from 'tap'
import { Refusals } from '../src/learner/refusals.ts'
import { answered, NONE, pass, repeat, seenOf, TICK, workOf } from './observations.ts'

/** A tick in which 5 of 25 requests are refused. `crowd` is the requests that their instance already had. */
function refusing(crowd: number, inFlight: number): RouteWork {
  return answered(20, 0.1, { inFlight, sends: 25, refusals: 5, crowdAtRefusals: 5 * crowd })
}

/** A service whose instance refuses any requests beyond 20. */
function refusedAt20(): ServiceLearner {
  const learner = new ServiceLearner()
  repeat(5, () => learner.observe(seenOf({ routes: [answered(20, 0.1)] })))
  repeat(8, () => learner.observe(seenOf({ routes: [learner.slotsEach > 20 ? refusing(20, 20) : answered(20, 0.1)] })))
  return learner
}

t.test('H12 fewer slots are tried at the first refusals, and the finding says so', async t => {
  const learner = pass(pass(new ServiceLearner(), 5, [answered(20, 0.1)]), TICK, [refusing(20, 20)])
  t.strictSame([learner.slotsEach, learner.finding.rule?.name, learner.learned], [20, 'refusals', undefined])
})

t.test('H12 H16 a new version and a new leader begin with the level that refusals have shown', async t => {
  const [{ learned }, next] = [refusedAt20(), new ServiceLearner()]
  t.strictSame(learned, { level: 20, accepted: 20 })
  next.recall(learned!)
  next.observe(seenOf({ healthy: 2 }))
  t.strictSame([next.level, next.slotsEach, next.finding.level], [20, 20, { value: 20, source: 'refusals' }])
})

t.test('H12 the level goes if refusals go on while no instance is full, unless clients are leaving', async t => {
  for (const [dropped, expected] of [
    [0, NONE],
    [2, 20],
  ] as const) {
    const learner = refusedAt20()
    repeat(2, () => learner.observe(seenOf({ routes: [{ ...refusing(8, 8), dropped }] })))
    t.equal(learner.level, expected, `${dropped} clients leave`)
  }
})

t.test('H12 a full instance is checked if it refuses many requests that are a small share', async t => {
  const refusals = new Refusals()
  const work = answered(140, 0.01, { inFlight: 20, sends: 150, refusals: 10, crowdAtRefusals: 10 * 20 })
  for (let now = 0; now < 5 && refusals.check === undefined; now += TICK)
    refusals.observe(seenOf({ routes: [work] }), 250, now)
  t.equal(refusals.check?.slots, 20)
})

t.test('H12 steady refusals do not hide the highest count', async t => {
  const refusals = new Refusals()
  let now = 0
  for (; now < 3; now += TICK) refusals.observe(seenOf({ routes: [refusing(12, now === 0 ? 90 : 12)] }), 250, now)
  for (; now < 8; now += TICK) {
    refusals.observe(seenOf({ routes: [refusing(20, 20)] }), 250, now)
    if (refusals.check !== undefined) break
  }
  t.equal(refusals.check, undefined)
})

t.test('H12 a check passes if long requests hold all its slots', async t => {
  const refusals = new Refusals()
  const found: (number | undefined)[] = []
  let now = 0
  const show = (work: RouteWork) => {
    now += TICK
    found.push(refusals.observe(seenOf({ routes: [work] }), 250, now))
  }
  show(workOf({ inFlight: 2, sends: 2 }))
  const refused = workOf({ inFlight: 2, sends: 2, refusals: 2, crowdAtRefusals: 4 })
  while (refusals.check === undefined && now < 5) show(refused)
  repeat(8, () => show(workOf({ inFlight: 2, waiting: 20 })))
  t.strictSame([...new Set(found)], [undefined, 2])
})

t.test('H12 refusals teach a level only near the highest count, and only if fewer slots end them', async t => {
  const calm = answered(20, 0.1)
  const rows = [
    { name: 'a full instance', before: refusing(20, 20), checked: calm, hasChecked: true, level: 20 },
    { name: 'fewer slots do not help', before: refusing(20, 20), hasChecked: true },
    { name: 'refusals at any count', before: refusing(12, 20), hasChecked: true },
    { name: 'far below the highest count', before: refusing(20, 20), checked: calm, peak: 60 },
    { name: 'all slots are in use anyway', before: refusing(20, 20), checked: calm, slots: 20 },
    { name: 'no refusals', before: calm },
  ]
  for (const { name, before, checked = before, peak = 0, slots = 250, hasChecked = false, level } of rows) {
    const refusals = new Refusals()
    const found = { hasChecked: false, level: undefined as number | undefined }
    let now = 0
    for (; now < 0.5; now += TICK) refusals.observe(seenOf({ fullest: peak }), slots, now)
    repeat(8, () => {
      now += TICK
      found.level ??= refusals.observe(seenOf({ routes: [refusals.check ? checked : before] }), slots, now)
      found.hasChecked ||= refusals.check !== undefined
    })
    t.strictSame(found, { hasChecked, level }, name)
  }
})

t.test('H12 refusals of an instance that works for clients who have left do not delay its level', async t => {
  const refusals = new Refusals()
  let now = 0
  const tick = (work: RouteWork) => {
    now += TICK
    refusals.observe(seenOf({ routes: [work] }), 250, now)
  }
  tick(workOf({ inFlight: 4, sends: 4 }))
  repeat(0.5, () => tick(workOf({ inFlight: 4 })))
  tick(workOf({ dropped: 4 }))
  repeat(10, () => tick(workOf({ sends: 1, refusals: 1 })))
  const full = answered(2, 0.1, { inFlight: 4, sends: 3, refusals: 1, crowdAtRefusals: 4 })
  for (let count = 0; count < 10 && refusals.check === undefined; count++) tick(full)
  t.equal(refusals.check?.slots, 4)
})

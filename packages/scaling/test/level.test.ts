/** How a level is stated, learned, tested and forgotten. */
import { type Experience, type RouteWork, ServiceLearner } from '@waiter/scaling'
import t from 'tap'
import type { Facts } from '../src/learner/facts.ts'
import { Level } from '../src/learner/level.ts'
import { LevelTest } from '../src/learner/level-test.ts'
import { Pauses } from '../src/learner/pauses.ts'
import { RouteHistory } from '../src/learner/route-history.ts'
import { Step } from '../src/learner/step.ts'
import { WorkerCount } from '../src/workers/worker-count.ts'
import {
  answered,
  CALM,
  calmRoute,
  factsOf,
  feed,
  NONE,
  pass,
  repeat,
  routeAfter,
  TICK,
  workOf,
} from './observations.ts'
import { within } from './world.ts'

/** A tick of four instances whose slots are full, and each of which works on so many requests at once. */
function filled(slots: number, workers: number, seconds = 0.1): RouteWork {
  return answered((4 * Math.min(slots, workers) * TICK) / seconds, seconds * Math.max(1, slots / workers), {
    waiting: 1,
  })
}

/** Shows the level these facts, without any news but the given one. */
function show(level: Level, facts: Facts, news: object = {}, isCalm = true): string | undefined {
  const none = { count: new WorkerCount(), probedCrowd: 1, borne: NONE, accepted: undefined, outcome: undefined }
  return level.observe(
    { facts, ...none, doRefusalsGoOn: false, isSteering: false, hasGuess: false, isTimed: false, ...news },
    isCalm,
  )
}

/** Keeps the slots full, and returns the times at which they were raised for a test. */
function fill(level: Level, workers: number, seconds: number, { isCalm = true, latency = 0.1 } = {}): number[] {
  const [route, tests] = [new RouteHistory(workOf()), [] as number[]]
  let now = 0
  repeat(seconds, () => {
    const [slots, wasFilling] = [
      Math.min(250, level.test?.isFilling ? level.test.slots : level.value),
      level.test?.isFilling,
    ]
    now += TICK
    show(level, factsOf([feed(route, TICK, filled(slots, workers, latency))], { healthy: 4, now }), {}, isCalm)
    if (level.test?.isFilling && !wasFilling) tests.push(now)
  })
  return tests
}

const WAITED = [
  { route: '/', at: 0, seconds: 2, isLost: false, ahead: Array(8).fill(1), aheadInAll: [], overtaken: NONE, ties: 0 },
]

function levelOf(experience: Experience): Level {
  const level = new Level()
  level.recall(experience, 0)
  return level
}

function recall(experience: Experience): ServiceLearner {
  const learner = new ServiceLearner()
  learner.recall(experience)
  return learner
}

t.test('H11 a step that has helped teaches about what the old instance worked on', async t => {
  for (const [name, known, hasProbeWaited, range, probed = 1] of [
    ['after probes have passed more requests', {}, true, [17, 24], 100],
    ['after a probe has waited', {}, true, [7, 16]],
    ['after a gain in answers', {}, false, [7, 16]],
    ['a level at which requests have queued falls', { level: 8 }, true, [3, 7]],
  ] as const) {
    const [level, route] = [levelOf(known), routeAfter(1, answered(10, 1))]
    const facts = factsOf([route], { hasProbeWaited, probeSeconds: hasProbeWaited ? 3 : 0 })
    const step = new Step(facts, facts.routes, 4)
    step.observe(facts, [route], false)
    show(level, factsOf([route], { healthy: 4 }), { outcome: { verdict: 'proven', step }, probedCrowd: probed })
    within(t, level.value, range, name)
    t.strictSame([level.source, level.isFirm, level.countsStreams], ['measured', hasProbeWaited, false])
  }
})

t.test('H11 streams count against a level if they filled the instance when it was found', async t => {
  const [level, route] = [new Level(), routeAfter(1, answered(10, 1, { inFlight: 400, streams: 300 }))]
  const facts = factsOf([route])
  const step = new Step(facts, facts.routes, 4)
  step.observe(facts, [route], false)
  show(level, factsOf([route], { healthy: 4 }), { outcome: { verdict: 'proven', step } })
  t.equal(levelOf(level.learned!).countsStreams, true)
})

t.test('H11 only a level that rests on a gain in answers is doubted', async t => {
  for (const isUnsure of [true, false]) {
    const level = levelOf({ level: 4, isUnsure })
    const rule = show(level, factsOf([]), { outcome: { verdict: 'useless' }, isSteering: true })
    t.strictSame([rule, level.value], isUnsure ? ['step-was-useless', NONE] : [undefined, 4])
  }
})

t.test('H11 a level doubles for as long as its tests pass', async t => {
  for (const isUnsure of [false, true])
    for (const workers of [4, 16, NONE]) {
      const level = levelOf({ level: 4, isUnsure })
      fill(level, workers, 60)
      t.equal(level.value, workers, `${workers} workers`)
    }
})

t.test('H11 the pauses between failed tests grow, and there is no test under a limit', async t => {
  const tests = fill(levelOf({ level: 4 }), 4, 200)
  const pauses = tests.slice(1).map((at, index) => at - tests[index]!)
  within(t, pauses.length, [3, 6], 'pauses')
  for (const index of [1, 2]) within(t, pauses[index]! / pauses[index - 1]!, [1.5, 2.5], `pause ${index}`)
  t.strictSame(fill(levelOf({ level: 4 }), 4, 60, { isCalm: false }), [])
})

t.test('H11 a test that may lose requests comes only after minutes', async t => {
  for (const [name, experience, latency] of [
    ['refusals', { level: 4, accepted: 4 }, 0.1],
    ['memory', { level: 4, accepted: 4, isByMemory: true }, 0.1],
    ['long requests at fixed workers', { level: 4 }, 4],
  ] as const)
    within(t, fill(levelOf(experience), 4, 900, { latency })[0] ?? NONE, [120, 900], name)
})

t.test('H16 a level of other code is tested within seconds, unless a test would end in a kill', async t => {
  for (const [experience, range] of [
    [{ level: 4, accepted: 4 }, [5, 10]],
    [{ level: 4, countedAtMs: 1 }, [5, 10]],
    [{ level: 4, accepted: 4, isByMemory: true }, [120, 900]],
  ] as const)
    within(t, fill(levelOf({ ...experience, isGuess: true }), 4, 900)[0] ?? NONE, range, JSON.stringify(experience))
})

t.test('H16 a version that gets its handover many times is tested as soon', async t => {
  const level = new Level()
  for (let turn = 0; turn < 10; turn++) level.recall({ level: 4, accepted: 4, isGuess: true }, 0)
  within(t, fill(level, 4, 60)[0] ?? NONE, [5, 10], 'seconds until the first test')
})

t.test('H20 tests raise a count if requests are too quick to be timed', async t => {
  const level = levelOf({ level: 4, countedAtMs: 1, isGuess: true })
  fill(level, NONE, 60)
  t.equal(level.value, NONE)
})

t.test('H20 a count replaces only a measured level, and ends when it is ruled out', async t => {
  const countOf = (support: number, isRuledOut = false) => ({
    best: { workers: 8, support },
    rulesOut: () => isRuledOut,
  })
  const counted = { level: 4, countedAtMs: 1 }
  for (const [name, known, changes, count, value] of [
    ['no level', {}, {}, countOf(7), 8],
    ['no long wait', {}, { passages: [] }, countOf(7), NONE],
    ['too little support', {}, {}, countOf(5), NONE],
    ['a measured level', { level: 4 }, {}, countOf(7), 8],
    ['a level from refusals', { level: 4, accepted: 4 }, {}, countOf(7), 4],
    ["an owner's level", {}, { concurrencyLevel: 20 }, countOf(7), NONE],
    ['full cores', {}, { filledCores: 2 }, countOf(7), NONE],
    ['a count that is still likely', counted, {}, countOf(7), 4],
    ['a better count', counted, {}, countOf(7, true), 8],
    ['no better count', counted, {}, countOf(0, true), NONE],
    ['a shared bottleneck may hide workers', counted, { sharedWorkers: 5 }, countOf(0), 10],
    ['a count near a shared bottleneck', {}, { sharedWorkers: 6 }, countOf(7), NONE],
    ['a count far above one', {}, { sharedWorkers: 4 }, countOf(7), 8],
    ['a level far above one', { ...counted, level: 8 }, { sharedWorkers: 4 }, countOf(7), 8],
  ] as const) {
    const level = levelOf(known)
    show(level, { ...factsOf([], { passages: WAITED }), ...changes }, { count })
    t.equal(level.value, value, name)
  }
})

t.test('H20 a count keeps its time through a handover, and quick requests get spare slots', async t => {
  for (const [seconds, spare] of [
    [0.2, 2],
    [5, 0],
  ] as const) {
    const [level, route] = [new Level(), feed(new RouteHistory(workOf()), 30, answered(1, seconds))]
    show(level, factsOf([route], { wallMs: 1_234, passages: WAITED }), { count: { best: { workers: 8, support: 9 } } })
    const learner = pass(recall(level.learned!), 1, [answered(1, seconds)])
    t.strictSame(
      [learner.slotsEach, learner.finding.level],
      [8 + spare, { value: 8, source: 'measured', countedAtMs: 1_234 }],
    )
  }
})

t.test('H11 a test passes only if an instance gets far more requests, and answers them as quickly', async t => {
  for (const [name, work, changes, expected] of [
    ['enough workers', filled(8, 8), {}, 8],
    ['the further requests queue', filled(8, 4), {}, 0],
    ['no further requests come', filled(4, 8), {}, 0],
    ['a probe waits', filled(8, 8), { hasProbeWaited: true, isLevelKnown: true }, 0],
    ['a request is refused', { ...filled(8, 8), refusals: 1 }, {}, 0],
    ['requests pile up without an answer', workOf({ inFlight: 100 }), {}, 0],
  ] as const) {
    const [test, route] = [new LevelTest(4, 1.4), feed(calmRoute(), 10, filled(4, 4))]
    let result: number | undefined
    repeat(30, () => {
      const [next, more] = test.isFilling ? [work, changes] : [filled(4, 4), {}]
      result ??= test.observe(factsOf([feed(route, TICK, next)], { healthy: 4, ...more }), true)
    })
    t.equal(result, expected, name)
  }
})

t.test('H11 requests are spread at a level, except in its test, which is probed', async t => {
  const [learner, states] = [recall({ level: 4 }), new Set<string>()]
  repeat(30, () => {
    pass(learner, TICK, [filled(Math.min(8, learner.slotsEach), 4)], { healthy: 4 })
    const { level, slotsEach, isSpread, isProbing, finding } = learner
    states.add(JSON.stringify([level, slotsEach, isSpread, isProbing, finding.rule?.name]))
  })
  t.strictSame([...states], ['[4,4,true,false,"level"]', '[4,8,false,true,"level-test"]'])
})

t.test('H11 a level stays however long one instance is enough', async t => {
  const level = levelOf({ level: 4 })
  show(level, factsOf([], { outstanding: 1, now: 1_000_000 }))
  t.equal(level.value, 4)
})

t.test('H11 a pause doubles up to its limit, and begins anew after a reset', async t => {
  const pauses = new Pauses(1, 10)
  const next = () => {
    pauses.postpone(1_000)
    return pauses.dueAt - 1_000
  }
  t.strictSame(Array.from({ length: 6 }, next), [1, 2, 4, 8, 10, 10])
  pauses.reset()
  t.strictSame([pauses.dueAt, next()], [0, 1])
})

t.test('H16 a remembered level replaces the stated one', async t => {
  const { finding, experience } = pass(recall({ level: 3 }), 1, [], { statedWorkers: 8 })
  t.strictSame([finding.level, experience], [{ value: 3, source: 'measured' }, { level: 3 }])
})

t.test('H16 a stated level that tests have outgrown does not return, nor does it for a later learner', async t => {
  const [learner, stated] = [new ServiceLearner(), { healthy: 4, statedWorkers: 8 }]
  t.strictSame(pass(learner, TICK, [], stated).finding.level, { value: 8, source: 'stated' })
  repeat(60, () => pass(learner, TICK, [filled(Math.min(250, learner.slotsEach), NONE)], stated))
  t.strictSame([learner.level, learner.experience.isOutgrown], [NONE, true])
  t.equal(pass(recall(learner.experience), 1, [], stated).level, NONE)
})

t.test('H16 a version that has had requests keeps its own level', async t => {
  const learner = pass(recall({ level: 20 }), 1, [CALM])
  learner.recall({ level: 3 })
  t.equal(pass(learner, TICK, [CALM]).level, 20)
})

t.test('H17 a level that memory has caused is handed over, but does not outlast a sleep', async t => {
  const learner = pass(new ServiceLearner(), 5, [answered(40, 0.1)])
  pass(learner, TICK, [], { healthy: 0, wasOutOfMemory: true })
  t.equal(pass(recall(learner.learned!), TICK).finding.level?.source, 'memory')
  t.equal(learner.experience.level, undefined)
})

t.test('H17 streams are no reason for a level after a kill', async t => {
  const learner = pass(new ServiceLearner(), 5, [answered(2, 0.1, { inFlight: 200, streams: 198 })])
  t.equal(pass(learner, TICK, [], { healthy: 0, wasOutOfMemory: true }).level, NONE)
})

/** When a step of growth begins, how large it is, and how it ends. Each input lies clearly inside or outside its rule. */
import t from 'tap'
import type { RouteHistory } from '../src/learner/route-history.ts'
import { isWorthAStep, judgeStep, STEP_RULES, type Start, type StepFacts, sizeStep } from '../src/learner/step-rules.ts'
import { answered, calmRoute, factsOf, routeAfter } from './observations.ts'

/** New instances run, the trouble goes on as before, and the step still has time. */
const RUNNING: StepFacts = {
  ...{ isRunning: true, wasNeeded: true, isDue: false, isTroubled: true, isCalm: false, isSilent: false },
  ...{ isCut: false, hasProbeWaited: false, hadRelief: false, wasOverrun: false, isLevelKnown: false, isShared: false },
  ...{ factor: 4, filledCores: 0, gain: 1, gainOverBest: 1, slowdown: 8, outstanding: 100 },
  before: { slowdown: 8, outstanding: 100, isSilent: false },
}
const DUE = { isDue: true }
const ENDED = { isCalm: true, isTroubled: false, slowdown: 1, outstanding: 10 }
const MORE = { gain: 3, gainOverBest: 3 }
const AFTER_PAUSE = { before: { ...RUNNING.before, isSilent: true } }
const PROBED = { hasProbeWaited: true }

const VERDICTS: readonly (readonly [story: string, Partial<StepFacts>, outcome?: string])[] = [
  ['a step has its time', {}],
  ['a trouble that ends before the start shows nothing', { ...ENDED, wasNeeded: false }, 'ended-by-itself: needless'],
  ['a start that never comes shows nothing', { ...DUE, isRunning: false }, 'no-start: prevented'],
  ['shared workers outweigh more answers', { ...DUE, ...MORE, isShared: true }, 'shared-workers: useless'],
  ['more answers before any start prove nothing', { ...MORE, ...PROBED, slowdown: 1, isRunning: false }],
  ['after a probe has waited, the end of the trouble is proof', { ...PROBED, ...ENDED }, 'workers-were-busy: proven'],
  ['after a probe has waited, more answers are proof', { ...PROBED, gain: 3 }, 'workers-were-busy: proven'],
  ['at a known level, they must be more than ever', { ...PROBED, gain: 3, isLevelKnown: true }],
  ['more and quicker answers are proof', { ...MORE, slowdown: 2 }, 'more-answers: proven'],
  ['at a firm level, more answers than lately are proof', { gain: 3, isLevelFirm: true }, 'more-workers: proven'],
  ['a cut may have caused them', { gain: 3, isLevelFirm: true, isCut: true }],
  ['so may the end of a pause', { gain: 3, isLevelFirm: true, ...AFTER_PAUSE }],
  ['more answers that stay slow are only a relief', { ...MORE, ...DUE }, 'trouble-has-eased: relieved'],
  ['the end of a pause is no proof', { ...MORE, ...DUE, ...AFTER_PAUSE, slowdown: 1 }, 'trouble-has-eased: relieved'],
  ['a first end of a trouble is only a relief', { ...ENDED, ...DUE }, 'trouble-has-eased: relieved'],
  ['a second one is proof', { ...ENDED, hadRelief: true }, 'relief-is-no-chance: proven'],
  ['so is a first one after more load', { ...ENDED, wasOverrun: true }, 'relief-is-no-chance: proven'],
  ['more answers than lately are a relief', { ...DUE, gain: 3, slowdown: 4 }, 'trouble-has-eased: relieved'],
  ['a cut may have caused that gain', { ...DUE, gain: 3, slowdown: 4, isCut: true }, 'no-gain: useless'],
  ['far fewer requests are a relief', { ...DUE, outstanding: 20 }, 'trouble-has-eased: relieved'],
  ['they are none in a silence', { ...DUE, outstanding: 20, isSilent: true }, 'no-gain: useless'],
  ['a step that changes nothing is useless', DUE, 'no-gain: useless'],
]

for (const [story, changes, expected] of VERDICTS)
  t.test(`H9 ${story}`, async t => {
    const rule = STEP_RULES.find(({ applies }) => applies({ ...RUNNING, ...changes }))
    t.equal(rule && `${rule.name}: ${rule.verdict}`, expected)
  })

t.test('H9 H13 more answers prove nothing on full cores', async t => {
  const verdicts = [0, 2].map(filledCores => judgeStep({ ...RUNNING, ...PROBED, ...MORE, ...DUE, filledCores }))
  t.strictSame(verdicts, ['proven', 'relieved'])
})

t.test('each rule of a step has a row', async t => {
  t.strictSame(
    new Set(VERDICTS.flatMap(row => row[2]?.split(':')[0] ?? [])),
    new Set(STEP_RULES.map(({ name }) => name)),
  )
})

type Changes = Parameters<typeof factsOf>[1]

function startOf(route: RouteHistory, changes: Changes = {}, rest: Partial<Start> = {}): Start {
  const facts = factsOf([route], changes)
  const [useful, doubled] = [facts.healthy, 2 * facts.healthy]
  return { facts, troubled: [route], useful, doubled, hasAnswered: true, hasFailed: false, ...rest }
}

/** These routes answer 100 requests a second. */
const SHALLOW = routeAfter(2, answered(10, 0.5))
const DEEP = routeAfter(2, answered(10, 4))
const LOSING = routeAfter(2, answered(10, 0.5, { dropped: 3 }))
const overrun = (factor: number) => routeAfter(3, answered(10, 2, { arrivals: 10 * factor }))

for (const [story, start, expected] of [
  ['many late requests are worth a step', startOf(SHALLOW), true],
  ['a few are not', startOf(SHALLOW, { outstanding: 4 }), false],
  ['a few are if a probe waits long', startOf(SHALLOW, { outstanding: 4, probeSeconds: 3 }), true],
  ['a few are if clients leave', startOf(LOSING, { outstanding: 4 }), true],
  ['at a known level, a short wait is left to the policy', startOf(SHALLOW, { isLevelKnown: true }), false],
  ['at a known level, a long wait is worth a step', startOf(DEEP, { isLevelKnown: true }), true],
  ['at a known level, so is a route that a limit holds back', startOf(calmRoute(), { isLevelKnown: true }), true],
  ['no step begins while several instances start', startOf(LOSING, { requested: 6 }), false],
  ['nothing is worth a step on full cores', startOf(LOSING, { filledCores: 2 }), false],
] as const)
  t.test(`H18 ${story}`, async t => t.equal(isWorthAStep(start), expected))

for (const [story, start, expected] of [
  ['a mild overload doubles the instances', startOf(SHALLOW, { healthy: 3 }), 6],
  ['a step follows the arrivals', startOf(overrun(3), { healthy: 1, waiting: 50 }), 4],
  ['a step is bounded however many arrive', startOf(overrun(50), { healthy: 3 }), 12],
  ['a step after a useless one only doubles', startOf(overrun(50), { healthy: 3 }, { hasFailed: true }), 6],
  ['a step at a known level only doubles', startOf(overrun(50), { healthy: 3, isLevelKnown: true }), 6],
  ['a step stays near the instances that are of use', startOf(overrun(50), { healthy: 8 }, { useful: 2 }), 8],
  ['a small reserve may double in an emergency', startOf(DEEP, { healthy: 4, hasProbeWaited: true }, { useful: 1 }), 8],
  ['a known level waits for its last doubling', startOf(DEEP, { healthy: 4, isLevelKnown: true }, { doubled: 4 }), 4],
  ['it may not without one', startOf(SHALLOW, { healthy: 4 }, { useful: 1 }), 4],
  ['steps end at a small number of instances', startOf(overrun(50), { healthy: 12 }), 16],
  ['few requests get few instances', startOf(overrun(50), { healthy: 3, outstanding: 10 }), 5],
  ['a service that has never answered gets one more', startOf(overrun(50), {}, { hasAnswered: false }), 2],
] as const)
  t.test(`H18 ${story}`, async t => t.equal(sizeStep(start), expected))

/** Which rule bounds the requests in flight and the instances. Each input lies clearly inside or outside its rule. */
import { ServiceLearner } from '@waiter/scaling'
import t from 'tap'
import { narrow } from '../simulation/narrow.ts'
import { INSTANCE_RULES, limitByHosts, PERMIT_RULES, resolve, type State } from '../src/learner/bound-rules.ts'
import type { Phase } from '../src/learner/limit-rules.ts'
import { RouteHistory } from '../src/learner/route-history.ts'
import { Step } from '../src/learner/step.ts'
import {
  answered,
  calmRoute,
  factsOf,
  feed,
  NONE,
  pass,
  routeAfter,
  STALL,
  warmLearner,
  workOf,
} from './observations.ts'
import { SPEC } from './simulate.ts'
import { within } from './world.ts'

const WELL = calmRoute()
/** It works on 10 requests, has 100 in flight, and 5,000 more wait in routers. */
const QUEUED = routeAfter(1, answered(10, 1, { waiting: 5_000 }))
const BACKLOG = routeAfter(1, answered(10, 0.1, { waiting: 5_000 }))
/** It has had 60 requests of 6 s in flight. */
const LONG = feed(new RouteHistory(workOf()), 20, answered(1, 6))

type Changes = Partial<Omit<State, 'facts' | 'growth'>> & {
  readonly seen?: Parameters<typeof factsOf>[1]
  readonly growth?: Partial<State['growth']>
}

function stateOf(route: RouteHistory, { seen, growth, ...changes }: Changes = {}): State {
  return {
    facts: factsOf([route], seen),
    growth: { step: undefined, useful: 1, doubled: 8, finding: undefined, hasAnswered: true, ...growth },
    ...{ limit: undefined, level: 250, isMeasured: false, served: 0, offered: 0, ...changes },
  }
}

const limited = (phase: Phase, value: number, route = QUEUED) => ({ limit: { phase, value, routes: [route] } })

/** Returns a step from one instance to four, which has measured the old one. */
function stepOf(hasProbeWaited: boolean): Step {
  const facts = factsOf([QUEUED], { hasProbeWaited, probeSeconds: hasProbeWaited ? 3 : 0 })
  const step = new Step(facts, facts.routes, 4)
  step.observe(facts, [QUEUED], false)
  return step
}

const stepping = (hasProbeWaited: boolean, healthy: number) => ({
  ...limited('opening', 100),
  growth: { step: stepOf(hasProbeWaited) },
  seen: { healthy, fullest: 100 },
})

const MANY = { seen: { healthy: 20 } }
const PERMITS = [
  ['new instances get requests beside a flood', QUEUED, stepping(false, 4), 'room-for-new-instances', [104, 125]],
  ['they get more after a probe has waited', QUEUED, stepping(true, 4), 'room-for-new-instances', [126, 200]],
  ['they get none before they run', QUEUED, stepping(true, 1), 'one-for-each-instance', [1, 1]],
  ['long requests keep their earlier number', LONG, limited('steering', 4, LONG), 'room-for-long-requests', [55, 130]],
  ['a cut keeps some instances busy', QUEUED, { ...limited('steering', 1), ...MANY }, 'one-for-each-instance', [4, 20]],
] as const

for (const [story, route, changes, name, range] of PERMITS)
  t.test(`H8 ${story}`, async t => {
    const found = resolve(PERMIT_RULES, { ...stateOf(route, changes), limit: changes.limit }, 'highest')!
    t.equal(found.name, name)
    within(t, found.value, range, 'permits')
  })

t.test('H8 a stall makes room only for one long request at each of a few instances', async t => {
  const inStall = (route: RouteHistory) =>
    resolve(PERMIT_RULES, { ...stateOf(route, MANY), ...limited('stalled', 1, route) }, 'highest')
  t.equal(inStall(QUEUED)?.value, 0)
  t.equal(inStall(LONG)?.name, 'one-for-each-instance')
})

t.test('H8 the room for long requests justifies instances', async t => {
  const state = stateOf(LONG, { ...limited('opening', 8, LONG), level: 10 })
  within(t, resolve(INSTANCE_RULES, state, 'lowest')!.value, [6, 14], 'instances')
})

const USELESS = { finding: { from: 1, to: 4, answersBefore: 100, answersAfter: 100, hasHelped: false } }
const IN_VAIN = { ...limited('steering', 10), growth: USELESS }
const [FOUR, KNOWN] = [{ healthy: 4 }, { isLevelKnown: true }]
const MEASURED = { level: 4, isMeasured: true, seen: { ...FOUR, ...KNOWN } }
const NEW = { growth: { hasAnswered: false } }

const INSTANCES: readonly (readonly [story: string, RouteHistory, Changes, expected?: readonly [string, number]])[] = [
  ['H10 a service that is well has no bound', WELL, {}],
  ['H10 a stall takes instances back', QUEUED, { ...limited('stalled', 2), seen: FOUR }, ['stall', 1]],
  ['H10 so does a useless step', QUEUED, { ...IN_VAIN, seen: FOUR }, ['no-gain', 1]],
  ['H10 useful instances stay', QUEUED, { ...IN_VAIN, growth: { ...USELESS, useful: 3 }, seen: FOUR }, ['no-gain', 3]],
  ['H10 a useless step bounds nothing once its limit has ended', WELL, { growth: USELESS }],
  ['H10 a service that has never answered gets one further instance', BACKLOG, NEW, ['first-start', 2]],
  ['H10 that does not hold with a level', WELL, { ...NEW, level: 8 }],
  ['H10 that does not hold if an instance has served many at once', WELL, { ...NEW, served: 128 }],
  ['H10 requests that a limit holds back justify no instance', QUEUED, limited('opening', 100), ['more-slots', 1]],
  [
    'H10 requests that a slow start holds back justify none',
    BACKLOG,
    { seen: { isStarting: true } },
    ['more-slots', 1],
  ],
  ['H10 a limit leaves room for a step', QUEUED, stepping(false, 1), ['more-slots', 4]],
  ['H10 a measured level plans for the arrivals', BACKLOG, { ...MEASURED, offered: 22 }, ['step', 6]],
  ['H10 a measured level grows in steps', WELL, { ...MEASURED, offered: 9_000 }, ['step', 8]],
  ['H10 a suspect goes one step beyond the useful instances', QUEUED, { growth: { useful: 3 } }, ['step', 12]],
  ['H10 a queue at a known level gets a larger first step', BACKLOG, { seen: KNOWN }, ['step', 16]],
  ['H13 full cores stop growth', WELL, { seen: { healthy: 2, filledCores: 2 } }, ['full-cpu', 2]],
  [
    'H13 a useless step leaves one for each core',
    QUEUED,
    { ...IN_VAIN, seen: { ...FOUR, filledCores: 2.5 } },
    ['no-gain', 3],
  ],
]

for (const [story, route, changes, expected] of INSTANCES)
  t.test(story, async t => {
    const found = resolve(INSTANCE_RULES, stateOf(route, changes), 'lowest')
    t.strictSame(found && [found.name, found.value], expected)
  })

t.test('each rule for permits and instances has a row', async t => {
  t.strictSame(new Set(PERMITS.map(row => row[3])), new Set(PERMIT_RULES.map(({ name }) => name)))
  t.strictSame(new Set(INSTANCES.flatMap(row => row[3]?.[0] ?? [])), new Set(INSTANCE_RULES.map(({ name }) => name)))
})

t.test('H10 the bound narrows what a policy is told, but not below the minimum of the service', async t => {
  const learner = pass(warmLearner(), 8, [STALL])
  const { atMost } = learner.growthLimit!
  t.equal(narrow(learner, SPEC).maxInstances, atMost)
  t.equal(narrow(learner, { ...SPEC, minInstances: atMost + 2 }).maxInstances, atMost + 2)
})

t.test('H14 a service may have 16 instances, or twice as many as have begun to start', async t => {
  for (const [requested, held, atMost] of [
    [0, 0, 16],
    [8, 0, 16],
    [16, 0, 32],
    [16, 14, 16],
    [16, 5, 16],
    [40, 20, 40],
    [41, 1, 52],
  ] as const)
    t.strictSame(
      limitByHosts({ requested, held, filledCores: 0 }),
      { atMost, cause: 'hosts' },
      `${held} of ${requested}`,
    )
})

t.test('H13 full cores stop growth without auto-tune too, but leave an instance for each core', async t => {
  for (const [requested, held, filledCores, atMost] of [
    [40, 10, 2, 30],
    [16, 15, 1, 1],
    [1, 0, 3.5, 4],
  ] as const)
    t.strictSame(
      limitByHosts({ requested, held, filledCores }),
      { atMost, cause: 'full-cpu' },
      `${held} of ${requested}`,
    )
})

t.test('H14 without auto-tune, a token always has the slots of its concurrency-level', async t => {
  const tuned = pass(warmLearner(), 8, [STALL])
  t.ok(tuned.finding.isStalled, 'with the key, this stall is limited')
  for (const learner of [tuned, new ServiceLearner()])
    for (const healthy of [1, 0, 3]) {
      pass(learner, 1, [STALL], { healthy, isTuned: false })
      const { slots, level, routeLimit, finding, growthLimit, isLosingClients } = learner
      t.strictSame(
        [slots, level, routeLimit, finding, growthLimit, isLosingClients],
        [NONE, NONE, undefined, {}, { atMost: 16, cause: 'hosts' }, false],
      )
    }
})

/** Which rule moves a limit on routes. Each input lies clearly inside or outside its rule. */
import t from 'tap'
import { findFirstLimit, LIMIT_RULES, type LimitFacts, type Phase } from '../src/learner/limit-rules.ts'
import type { RouteHistory } from '../src/learner/route-history.ts'
import { answered, calmRoute, NONE, routeAfter, STALL, sampleOf, workOf } from './observations.ts'
import { within } from './world.ts'

/** Each of these routes had 10 requests in flight before. Those with answers now have 100, and the piled one 1,000. */
const PROMPT = routeAfter(1, answered(100, 0.1))
const QUEUED = routeAfter(1, answered(10, 1))
const HARMED = routeAfter(3, answered(5, 2, { arrivals: 10, dropped: 5 }))
const LOSING_FEW = routeAfter(3, answered(10, 1, { dropped: 1 }))
const PILED = routeAfter(10, answered(1, 0.1, { arrivals: 10, inFlight: 1_000 }))
const SILENT = routeAfter(1, workOf({ inFlight: 100 }))
const STALLED = routeAfter(6, STALL)

const sampled = (route: RouteHistory) => ({ routes: [route], sample: sampleOf(route) })
/** The limit has held requests back for a second sample, and the work has not grown. */
const IN_VAIN = { ...sampled(QUEUED), hasHeld: true, workBefore: 11 }
const FIRM_STEP = { isGrowing: true, isLevelFirm: true }
const QUIET = { routes: [SILENT], quietSeconds: 2.5 }

const FACTS: LimitFacts = {
  ...{ routes: [calmRoute()], value: 100, evidence: undefined, hasProbeWaited: false, isStarting: false },
  ...{ hasAnswers: false, valueBefore: 100, filledCores: 0 },
  ...{ isHolding: true, hasHeld: false, hasQueued: false, isGrowing: false, phaseSeconds: 0.5, quietSeconds: 0 },
  ...{ sinceDrop: { answers: 0, seconds: 0 }, relief: 0, sample: undefined, workBefore: undefined, advice: undefined },
}

type Row = readonly [story: string, from: Phase, Partial<LimitFacts>, rule?: string, range?: readonly [number, number]]

const advised = (limit: number, isRefuted = false) => ({ ...sampled(QUEUED), advice: { limit, isRefuted } })

const SMALL = { routes: [routeAfter(60, answered(1, 0.1))], relief: 3 }

const ROWS: readonly Row[] = [
  [
    'H20 a shared count gives the limit',
    'opening',
    { ...sampled(QUEUED), sharedWorkers: 10 },
    'shared-workers',
    [14, 14],
  ],
  ['H7 a small limit that stalled returns at half', 'stalled', { ...SMALL, valueBefore: 8 }, 'stall-has-ended', [4, 4]],
  ['H4 prompt answers raise a limit', 'opening', sampled(PROMPT), 'raise', [180, 400]],
  ['H4 it rises less after a queue', 'opening', { ...sampled(PROMPT), hasQueued: true }, 'raise', [110, 179]],
  ['H4 slow answers raise a limit that is untried', 'opening', sampled(QUEUED), 'raise', [110, 179]],
  ['H4 on full cores, they cut it', 'opening', { ...sampled(QUEUED), workBefore: 11, filledCores: 2 }, 'cut-queue'],
  ['H4 slow answers raise it if they have become more', 'opening', { ...IN_VAIN, workBefore: 3 }, 'raise'],
  [
    'H4 a flood that drains does not raise it',
    'opening',
    { ...sampled(PROMPT), evidence: 'flood', value: 20 },
    'raise',
    [30, 50],
  ],
  ['H4 a limit that holds nothing back stays', 'opening', { ...sampled(PROMPT), isHolding: false }],
  ['H4 a limit stays while a probe waits', 'opening', { ...sampled(PROMPT), hasProbeWaited: true }],
  [
    'H4 a pile gets only its usual requests',
    'opening',
    { ...QUIET, routes: [PILED], value: 1e3 },
    'silence',
    [1e3, 1.5e3],
  ],
  [
    'H4 an overrun route with answers waits for a sample',
    'opening',
    { ...QUIET, evidence: 'overrun', hasAnswers: true },
  ],
  ['H4 a limit stays between samples', 'opening', {}],
  ['H4 a silence raises a limit', 'opening', QUIET, 'silence', [150, 300]],
  ['H4 a short silence raises none after a queue', 'steering', { ...QUIET, hasQueued: true }],
  ['H4 a long one does', 'steering', { ...QUIET, hasQueued: true, quietSeconds: 20 }, 'silence'],
  ['H4 a silence raises no limit while a probe waits', 'opening', { ...QUIET, hasProbeWaited: true }],
  ['H4 a silence raises no limit that holds nothing back', 'opening', { ...QUIET, isHolding: false }],

  ['H5 a pile is cut', 'opening', { ...sampled(PILED), isHolding: false }, 'cut-pile', [1, 100]],
  ['H5 a queue that harms clients is cut', 'opening', sampled(HARMED), 'cut-for-clients', [4, 40]],
  ['H5 it is cut while instances start too', 'opening', { ...sampled(HARMED), isGrowing: true }, 'cut-for-clients'],
  ['H5 at a firm level, they get time to answer', 'opening', { ...sampled(HARMED), ...FIRM_STEP }],
  [
    'H5 so do starts without a step, if workers add up',
    'opening',
    { ...sampled(HARMED), isLevelFirm: true, areWorkersComing: true },
  ],
  ['H5 they get none after a cut', 'opening', { ...sampled(HARMED), ...FIRM_STEP, hasQueued: true }, 'cut-for-clients'],
  ['H5 a deep queue that loses a few is cut', 'opening', { ...IN_VAIN, ...sampled(LOSING_FEW) }, 'cut-for-clients'],
  ['H5 a queue that a higher limit only lengthened is cut', 'opening', IN_VAIN, 'cut-queue', [4, 40]],
  ['H5 further instances get their chance before that', 'opening', { ...IN_VAIN, isGrowing: true }],
  ['H5 they get none after a flood', 'opening', { ...IN_VAIN, isGrowing: true, evidence: 'flood' }, 'cut-queue'],
  ['H5 a cut follows the knee', 'steering', advised(70), 'knee', [70, 70]],
  ['H5 one that holds nothing back ignores a near knee', 'steering', { ...advised(90), isHolding: false }],
  ['H5 it follows a far one', 'steering', { ...advised(10), isHolding: false }, 'knee', [10, 10]],

  ['H6 a refuted cut opens again', 'steering', advised(70, true), 'no-queue', [150, 300]],

  ['H7 a route whose clients all leave is stalled', 'opening', { routes: [STALLED] }, 'stall', [1, 6]],
  ['H7 a step at a firm level gets time before a stall', 'opening', { routes: [STALLED], ...FIRM_STEP }],
  ['H7 a fresh cut gets time before a stall', 'steering', { routes: [STALLED], hasQueued: true }],
  ['H7 an old cut gets none', 'steering', { routes: [STALLED], hasQueued: true, phaseSeconds: 40 }, 'stall'],
  ['H7 a stall lasts while clients leave', 'stalled', { routes: [STALLED], phaseSeconds: 600 }],
  ['H7 prompt answers end a stall', 'stalled', { relief: 10 }, 'stall-has-ended', [6, 30]],
  ['H7 late answers end it too', 'stalled', { sinceDrop: { answers: 9, seconds: 8 } }, 'stall-has-ended'],
  ['H7 a short time without a loss does not', 'stalled', { sinceDrop: { answers: 0, seconds: 6 } }],
  ['H7 a long one does', 'stalled', { sinceDrop: { answers: 0, seconds: 60 } }, 'stall-has-ended'],
  ['H7 a stall that blocks answers for minutes is given up', 'stalled', { phaseSeconds: 600 }, 'stall-is-futile'],
]

for (const [story, phase, changes, expected, range] of ROWS)
  t.test(story, async t => {
    const facts = { ...FACTS, ...changes }
    const rule = LIMIT_RULES.find(({ from, find }) => from.includes(phase) && find(facts) !== undefined)
    t.equal(rule?.name, expected)
    if (rule !== undefined) within(t, rule.find(facts)!, range ?? [1, 1_000], 'limit')
  })

t.test('each rule of a limit has a row', async t => {
  t.strictSame(new Set(ROWS.flatMap(row => row[3] ?? [])), new Set(LIMIT_RULES.map(({ name }) => name)))
})

t.test('H4 a first limit takes no place of a request, unless it is for a flood', async t => {
  for (const [name, route, evidence, range] of [
    ['harm', HARMED, undefined, [101, 500]],
    ['more load', QUEUED, 'overrun', [101, 200]],
    ['a blocked instance', QUEUED, 'blocked', [100, 110]],
    ['a flood', QUEUED, 'flood', [10, 50]],
    ['a slow dependency', routeAfter(5, workOf({ inFlight: 30, arrivals: 10 })), undefined, [150, NONE]],
  ] as const)
    within(t, findFirstLimit([route], evidence), range, name)
})

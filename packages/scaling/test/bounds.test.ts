import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import * as fc from 'fast-check'
import t from 'tap'
import { type Bound, boundOf, findBounds, findLastInstanceBounds, rankOf } from '../src/bounds/bound.ts'
import type { BoundFacts } from '../src/bounds/bound-facts.ts'
import { countBelow, countFirm, rangeForPolicy, resolveBounds } from '../src/bounds/resolve-bounds.ts'
import { POLICY_RULES, RULES, TOTAL_RULES } from '../src/bounds/rules.ts'
import { decideWithinBounds, decisionOf } from '../src/policies/decision.ts'
import { scaleSpecOf } from '../src/scale-spec.ts'

const NEVER = Number.POSITIVE_INFINITY
const NOW = 100_000
const LATER = NOW + 5_000
const OLD = { quietAtMs: 0, fallbackEndsAtMs: 0, endsAtMs: NEVER, isOutlived: false }
const STOPPED = { requested: 0, healthy: 0, hasServed: false }

type Changes = Partial<BoundFacts> & { keys?: object }

/** By default, the service is idle, may scale to zero, and has one healthy instance of at most ten. */
function factsOf({ keys, ...changes }: Changes): BoundFacts {
  const { effective } = createExampleDefinition('waiter-service-app', 'serve', { 'max-instances': 10, ...keys })
  return {
    nowMs: NOW,
    settledAtMs: 0,
    effective,
    spec: scaleSpecOf(effective, { isStale: changes.superseded !== undefined }),
    scalesToZero: true,
    requested: 1,
    healthy: 1,
    isOnStandby: false,
    hasServed: true,
    hasFailingStarts: false,
    replacement: undefined,
    leftAfterExit: undefined,
    outstanding: 0,
    usedAtMs: NOW - 10_000,
    hasSessionRequests: false,
    sessionsUsedAtMs: NOW - 10_000,
    expectsRequestUntilMs: 0,
    isAlwaysOn: false,
    scheduledInstances: 0,
    takeoverSize: 0,
    hold: { untilMs: 0, size: 0 },
    rolloutEndsAtMs: 0,
    superseded: undefined,
    isWithdrawn: false,
    hasOnlyDeletedTokens: false,
    ...changes,
  }
}

/** Resolves the bounds for a policy that wants `wanted` instances, as the leader does. */
function resolve(changes: Changes, wanted: number, supplied: readonly Bound[] = []) {
  const facts = factsOf(changes)
  const { requested, healthy, outstanding } = facts
  const bounds = findBounds(facts)
  const snapshot = { requested, healthy, outstanding, scheduled: requested, expiredHealthy: 0, expiredUnhealthy: 0 }
  const wish = decideWithinBounds({ ...facts.spec, ...rangeForPolicy(bounds) }, snapshot, { wanted }, () => 'Policy.')
  if (requested > 0 && wish.scaleTo === 0) bounds.push(...findLastInstanceBounds(facts))
  return resolveBounds({ wish, wishUntilMs: NEVER, bounds: [...bounds, ...supplied], from: requested })
}

const WARM = { 'keep-warm-secs': 15 }
const SESSIONS = { affinity: 'cookie', 'session-idle-secs': 20 }
const GUESSED = { ...SESSIONS, metadata: { 'guessed-affinity': 'cookie' } }
const NO_SESSION = { sessionsUsedAtMs: -NEVER }
const HELD = { hold: { untilMs: LATER, size: 4 } }

const rows: readonly (readonly [string, Changes, wanted: number, to: number, winner?: string, nextMs?: number])[] = [
  ['an idle service stops', {}, 0, 0],
  ['the policy has its way', { outstanding: 5 }, 5, 5],
  ['the maximum', {}, 11, 10, 'max-instances'],
  ['instances must add answers', { growthLimit: { atMost: 2, cause: 'no-gain' } }, 5, 2, 'useful-instances'],
  ['a step of scaling out', { scaleOut: 4, growthLimit: { atMost: 1, cause: 'more-slots' } }, 1, 4, 'scale-out'],
  ['late routers allow no step', { scaleOut: 4, growthLimit: { atMost: 1, cause: 'routers' } }, 1, 1],
  ['a single instance does not scale out', { scaleOut: 4, keys: { 'max-instances': 1 } }, 0, 0],
  ['a stopped service does not scale out', { ...STOPPED, scaleOut: 4 }, 0, 0],
  ['a reserve', { reserve: 4 }, 1, 4, 'reserve'],
  ['a reserve does not limit the policy', { reserve: 4 }, 6, 6],
  ['a reserve counts as useful', { reserve: 4, growthLimit: { atMost: 2, cause: 'stall' } }, 1, 4, 'reserve'],
  ['a reserve beyond the maximum', { reserve: 16 }, 1, 10, 'reserve'],
  ['a single instance has no reserve', { reserve: 4, keys: { 'max-instances': 1 } }, 0, 0],
  ['a reserve starts no stopped service', { ...STOPPED, reserve: 4 }, 0, 0],
  ['nor one on standby', { isOnStandby: true, reserve: 4 }, 0, 0],
  ['an old version has no reserve', { superseded: { ...OLD, quietAtMs: LATER }, reserve: 4 }, 2, 2, undefined, LATER],
  ['a reserve gives way to failing starts', { reserve: 4, hasFailingStarts: true }, 1, 1, 'failing-starts'],
  ['and to an exit', { reserve: 4, leftAfterExit: 3 }, 1, 3, 'own-exit'],
  ['an equal minimum', { reserve: 2, scalesToZero: false, keys: { 'min-instances': 2 } }, 1, 2, 'min-instances'],
  ['a new leader stops nothing', { settledAtMs: LATER, requested: 3 }, 1, 3, 'new-leader', LATER],
  ['a new leader scales up', { settledAtMs: LATER }, 3, 3],
  ['a new leader starts nothing by itself', { ...STOPPED, settledAtMs: LATER }, 1, 0, 'unknown-version', LATER],
  ['a new leader starts for a request', { ...STOPPED, settledAtMs: LATER, outstanding: 1 }, 1, 1, 'request'],
  ['a deleted token does not grow', { hasOnlyDeletedTokens: true }, 5, 1, 'deleted-token'],
  ['nor does it shrink', { hasOnlyDeletedTokens: true }, 0, 1, 'last-requests'],
  ['a withdrawn version', { isWithdrawn: true, superseded: OLD, ...HELD }, 5, 1, 'withdrawn', LATER],
  ['a superseded version in use', { superseded: { ...OLD, quietAtMs: LATER } }, 5, 5, undefined, LATER],
  ['a fallback', { superseded: { ...OLD, fallbackEndsAtMs: LATER } }, 5, 1, 'superseded', LATER],
  ['a fallback does not start', { ...STOPPED, superseded: { ...OLD, fallbackEndsAtMs: LATER } }, 1, 0, 'superseded'],
  ['a fallback stays on standby', { isOnStandby: true, superseded: { ...OLD, quietAtMs: LATER } }, 1, 0, 'superseded'],
  [
    'its minimum does not explain a fallback',
    { superseded: { ...OLD, fallbackEndsAtMs: LATER }, scalesToZero: false },
    0,
    1,
    'superseded',
    LATER,
  ],
  ['an old version ignores its minimum', { superseded: OLD, scalesToZero: false }, 5, 0, 'superseded'],
  [
    'an old version ignores windows',
    { superseded: { ...OLD, quietAtMs: LATER }, scheduledInstances: 3 },
    2,
    2,
    undefined,
    LATER,
  ],
  ['failing starts', { hasFailingStarts: true, outstanding: 9, takeoverSize: 5 }, 9, 2, 'failing-starts'],
  ['a takeover', { takeoverSize: 3 }, 0, 3, 'takeover'],
  ['a takeover beyond the maximum', { takeoverSize: 30 }, 0, 10, 'max-instances'],
  ['the hold for a rollback', { superseded: OLD, ...HELD }, 0, 4, 'rollback', LATER],
  [
    'no hold once the successor has stopped',
    { superseded: { ...OLD, isOutlived: true }, ...HELD, outstanding: 2 },
    1,
    1,
    'superseded',
  ],
  ['a window', { scheduledInstances: 1, isAlwaysOn: true }, 0, 1, 'schedule'],
  ['a hold starts an instance', { ...STOPPED, heldBy: 'shop' }, 0, 1, 'wakes'],
  ['a hold does not limit the policy', { heldBy: 'shop', outstanding: 3 }, 3, 3],
  ['a hold replaces an expired instance', { heldBy: 'shop', replacement: 'none' }, 0, 2, 'wakes'],
  ['an old version is not held', { heldBy: 'shop', superseded: OLD }, 0, 0],
  ['always-on', { ...STOPPED, isAlwaysOn: true }, 0, 1, 'always-on'],
  ['the minimum', { scalesToZero: false, keys: { 'min-instances': 2 }, isAlwaysOn: true }, 0, 2, 'min-instances'],
  ['unknown tokens keep what runs', { scalesToZero: undefined }, 0, 1, 'unknown-tokens'],
  ['unknown tokens start nothing', { ...STOPPED, scalesToZero: undefined }, 0, 0],
  ['a rollout keeps what runs', { rolloutEndsAtMs: LATER }, 0, 1, 'rollout', LATER],
  ['a rollout starts nothing', { ...STOPPED, rolloutEndsAtMs: NEVER }, 0, 0],
  ['an expected request', { ...STOPPED, expectsRequestUntilMs: LATER }, 0, 1, 'expected-request', LATER],
  ['an exit is not replaced', { healthy: 0, leftAfterExit: 0 }, 1, 0, 'own-exit'],
  ['an exit is replaced for a request', { healthy: 0, leftAfterExit: 0, outstanding: 2 }, 2, 2],
  ['a start goes on', { healthy: 0 }, 0, 1, 'unfinished-start'],
  ['keep-warm', { keys: WARM }, 0, 1, 'keep-warm', LATER],
  ['keep-warm has passed', { keys: WARM, usedAtMs: NOW - 15_000 }, 0, 0],
  ['keep-warm starts nothing', { ...STOPPED, keys: WARM }, 0, 0],
  ['keep-warm ends with its version', { keys: WARM, superseded: OLD }, 0, 0],
  ['keep-warm replaces an expired instance', { keys: WARM, replacement: 'none' }, 0, 2, 'keep-warm', LATER],
  ['the surplus stops before that', { keys: WARM, replacement: 'none', requested: 3 }, 0, 1, 'keep-warm', LATER],
  ['an instance may be loading', { mayBeLoading: true, usedAtMs: LATER - 120_000 }, 0, 1, 'loading', LATER],
  ['but not for ever', { mayBeLoading: true, usedAtMs: NOW - 120_000 }, 0, 0],
  ['nor for an old version', { mayBeLoading: true, superseded: OLD }, 0, 0],
  ['sessions outlast their version', { keys: SESSIONS, superseded: OLD }, 0, 1, 'sessions', NOW + 10_000],
  ['but only if one has begun', { keys: SESSIONS, superseded: OLD, ...NO_SESSION }, 0, 0],
  ['and can reach it', { keys: SESSIONS, superseded: { ...OLD, isBeyondSessions: true } }, 0, 0],
  ['but not its end', { keys: SESSIONS, superseded: { ...OLD, endsAtMs: NOW } }, 0, 0],
  ['nor the expiry of its instance', { keys: SESSIONS, superseded: OLD, replacement: 'none' }, 0, 0],
  ["any request counts for an owner's affinity", { keys: SESSIONS, ...NO_SESSION }, 0, 1, 'sessions', NOW + 10_000],
  ['but not for a guessed one', { keys: GUESSED, ...NO_SESSION }, 0, 0],
  ['for which a session counts', { keys: GUESSED, sessionsUsedAtMs: NOW - 15_000 }, 0, 1, 'sessions', LATER],
]

t.test('R1 each rule bounds the number, and names the time of its end', async t => {
  for (const [name, changes, wanted, to, rule, nextMs = NEVER] of rows) {
    const { decision, winner, ...rest } = resolve(changes, wanted)
    t.strictSame([decision.scaleTo, winner?.rule, rest.nextMs], [to, rule, nextMs], name)
  }
  const tested = new Set(rows.map(row => row[4]))
  const untested = RULES.filter(({ name, find }) => find !== undefined && !tested.has(name))
  t.strictSame(untested, [], 'every rule wins in some row')
})

/** At most one bound for each of the rules, in any order. */
function someBounds(rules: typeof RULES) {
  const terms = fc.tuple(fc.nat(4), fc.option(fc.nat(4), { nil: NEVER }), fc.integer({ min: 1, max: 3 }))
  return fc
    .uniqueArray(fc.tuple(fc.constantFrom(...rules), terms), { selector: ([rule]) => rule })
    .map(all =>
      all.map(([{ name }, [atLeast, more, untilMs]]) =>
        boundOf(name as 'share', { atLeast, atMost: atLeast + more, untilMs, reason: name }),
      ),
    )
}

/** Narrows the range from the strongest bound to the weakest, which is the other way to state the precedence. */
function narrow(bounds: readonly Bound[]): [number, number] {
  let [least, most] = [0, NEVER]
  for (const { atLeast, atMost } of bounds.toSorted((a, b) => a.rank - b.rank))
    [least, most] = [Math.min(most, Math.max(least, atLeast)), Math.max(least, Math.min(most, atMost))]
  return [least, most]
}

t.test('R2 R3 a bound holds as far as the stronger ones allow, in whatever order they are given', async t => {
  const cases = fc.property(someBounds(TOTAL_RULES), someBounds(POLICY_RULES), fc.nat(9), (total, told, scaleTo) => {
    const input = { wish: decisionOf(1, scaleTo, ''), wishUntilMs: NEVER, bounds: [...told, ...total], from: 1 }
    const within = ([least, most]: [number, number]) => Math.max(least, Math.min(most, scaleTo))
    const belowShare = total.filter(({ rank }) => rank > rankOf('share'))
    return (
      Object.values(rangeForPolicy(input.bounds)).join() === narrow(told).join() &&
      resolveBounds(input).decision.scaleTo === within(narrow(total)) &&
      countBelow('share', input) === within(narrow(belowShare))
    )
  })
  await t.resolves(fc.assert(cases, { seed: 1, numRuns: 1_000 }))
})

t.test('R4 the explanation names the bound that has changed the number', async t => {
  const share = boundOf('share', { atMost: 2, reason: 'The cluster is full.' })
  for (const [changes, wanted, supplied, reason] of [
    [{ isAlwaysOn: true }, 1, [], 'Policy.'],
    [{ isAlwaysOn: true }, 0, [], 'Policy. The service is always on, so one instance stays.'],
    [{ takeoverSize: 5 }, 0, [share], 'The cluster is full.'],
    [{}, 2, [share], 'Policy.'],
    [
      { keys: WARM, requested: 2 },
      0,
      [],
      'No request runs. The last instance stays for 15 s after the last request (keep-warm-secs).',
    ],
  ] as const)
    t.equal(resolve(changes, wanted, supplied).decision.reason, reason)
})

t.test('R5 of the bounds that keep the same number, the longest explains it', async t => {
  for (const [changes, wanted, rule] of [
    [{ rolloutEndsAtMs: LATER, expectsRequestUntilMs: LATER + 1 }, 0, 'expected-request'],
    [{ rolloutEndsAtMs: LATER + 1, expectsRequestUntilMs: LATER }, 0, 'rollout'],
    [{ rolloutEndsAtMs: LATER, expectsRequestUntilMs: LATER + 1 }, 1, 'expected-request'],
    [{ rolloutEndsAtMs: LATER, expectsRequestUntilMs: LATER }, 1, 'rollout'],
    [{ keys: { ...SESSIONS, ...WARM } }, 0, 'sessions'],
    [{ keys: { ...SESSIONS, 'keep-warm-secs': 60 } }, 0, 'keep-warm'],
  ] as const)
    t.equal(resolve(changes, wanted).winner?.rule, rule)
})

t.test('R6 the status gets the reason of a rule that keeps instances, even if the policy agrees', async t => {
  t.equal(resolve({ isAlwaysOn: true }, 1).hold, 'The service is always on, so one instance stays.')
  t.equal(resolve({ isAlwaysOn: true }, 2).hold, undefined)
  t.equal(resolve({ scalesToZero: false }, 0).hold, undefined, 'the minimum is evident')
  const smoothed = { ...decisionOf(1, 1, ''), wanted: 0, target: 1.3 }
  const bounds = findBounds(factsOf({ isAlwaysOn: true }))
  t.match(resolveBounds({ wish: smoothed, wishUntilMs: NEVER, bounds, from: 1 }).hold, 'always on')
  t.equal(resolve({}, 11).hold, undefined, 'a maximum keeps nothing')
})

t.test('a lock allows no start while more instances are being removed than the scheduler was asked for', async t => {
  const lock = boundOf('lock', { atMost: -1, reason: '' })
  t.equal(resolve({ requested: -1, outstanding: 1 }, 1, [lock]).decision.amount, 0)
})

t.test('R7 instances are firm unless only scale-out wants them', async t => {
  const firmOf = (changes: Changes, wanted: number, expiredHealthy = 0): number => {
    const facts = factsOf({ outstanding: 1, scaleOut: 4, ...changes })
    const bounds = findBounds(facts)
    const snapshot = { requested: 1, healthy: 1, outstanding: 1, scheduled: 1, expiredHealthy, expiredUnhealthy: 0 }
    const wish = decideWithinBounds({ ...facts.spec, ...rangeForPolicy(bounds) }, snapshot, { wanted }, () => '')
    return countFirm({ wish, bounds })
  }
  t.strictSame([firmOf({}, 1), firmOf({}, 2), firmOf({}, 6), firmOf({ reserve: 3 }, 1)], [1, 2, 6, 3])
  t.equal(firmOf({}, 1, 1), 2, 'a replacement')
  t.equal(firmOf({ growthLimit: { atMost: 2, cause: 'no-gain' } }, 6), 2)
})

/**
 * Every rule for the number of instances, strongest first. A rule that needs only the facts about its service has a
 * function `find`. The leader supplies the terms of the others, because they depend on other services or on a question.
 */
import { countOf, MS_PER_SECOND } from '@waiter/base'
import { isAffinityGuessed } from '@waiter/services'
import { decideStay } from '../decide-stay.ts'
import { GROWTH_REASONS } from '../learner/bound-rules.ts'
import { limitFailingStarts } from '../limit-failing-starts.ts'
import { limitSuperseded } from '../limit-superseded.ts'
import { WARM_UP_SECONDS_MAX } from '../warm-up.ts'
import { type BoundFacts, isAskedFor, isRunning } from './bound-facts.ts'
import { lastingSessionSecsOf } from './lasting-sessions.ts'
import { keepLast, type Terms } from './terms.ts'

const NEVER = Number.POSITIVE_INFINITY

export interface Rule {
  readonly name: string
  /** The rule's row in the manual. */
  readonly summary: string
  /** True if the status of a service shows without the rule's reason why its instances stay. */
  readonly isEvident?: boolean
  /** True if the instances that only this rule wants get nothing but free room. */
  readonly isTentative?: boolean
  /** @param isKept true if a stronger rule for the policy keeps an instance */
  find?(facts: BoundFacts, isKept: boolean): Terms | undefined
}

/** These rules bound all instances, including the replacements for expired ones. */
export const TOTAL_RULES: readonly Rule[] = [
  {
    name: 'standby',
    summary:
      'At least 1, if the last instance would stop and qualifies for standby. The instance stops when its resources are needed.',
  },
  {
    name: 'new-leader',
    summary:
      'No scale-down in the first seconds after a change of leader, so that the routers can first report their load.',
    find({ nowMs, settledAtMs, requested }) {
      if (nowMs >= settledAtMs) return undefined
      const reason = 'The leader is new, and stops no instance before the routers have reported.'
      return { atLeast: requested, untilMs: settledAtMs, reason }
    },
  },
  {
    // This rule stands above `share`, so that no other service takes the room of requests that are still queued.
    name: 'last-requests',
    summary:
      'No scale-down if all tokens of the service are deleted, so that open requests can finish. The service ends after its last request.',
    find({ hasOnlyDeletedTokens, requested }) {
      if (!hasOnlyDeletedTokens) return undefined
      return { atLeast: requested, reason: 'Its token was deleted, and it answers the requests that it has.' }
    },
  },
  {
    name: 'share',
    summary: "At most the service's share of `scaling.capacity`, of its user's quota, or of a full platform.",
  },
  {
    // This rule stands above `lock`, so that a single instance of another version has ended when the step begins.
    name: 'release-step',
    summary:
      "No scale-up until the version's release step has succeeded. With `single-instance`, no instance starts while any release step of the token runs.",
  },
  {
    name: 'lock',
    summary:
      'At most 1 with `single-instance`. No scale-up while this version waits for the instances of another version to stop.',
  },
  {
    name: 'instance-limit',
    summary: 'At most `max-instances`. If that is not set, at most as many as the hosts have memory for.',
  },
  {
    // The policy is not told of this rule, so the weaker rules show whether the service would stay by itself.
    name: 'wakes',
    summary:
      "At least 1 while another token is in use that lists this token in `wakes`. Only the version that gets this token's requests is kept.",
    find(facts) {
      const { heldBy, superseded, hasOnlyDeletedTokens } = facts
      if (heldBy === undefined || superseded !== undefined || hasOnlyDeletedTokens) return undefined
      return { ...keepLast(facts, { reason: describeHeld(heldBy) }), lead: undefined }
    },
  },
  {
    // This rule stands below `lock` and `share`, so that they are asked only about the present number.
    name: 'deleted-token',
    summary:
      'The number is frozen if all tokens of the service are deleted, so that the service takes no further resources from other services.',
    find({ hasOnlyDeletedTokens, requested }) {
      if (!hasOnlyDeletedTokens) return undefined
      return { atLeast: requested, atMost: requested, reason: 'Its token was deleted, so it gets no further instance.' }
    },
  },
]

/**
 * These rules apply only if the last instance would stop, after it has been healthy. They start nothing but a
 * replacement, and they also postpone the deletion of the service.
 */
export const LAST_INSTANCE_RULES: readonly Rule[] = [
  {
    name: 'sessions',
    summary:
      'At least 1, until the sessions have been idle for `session-idle-secs`. A superseded version, or one with a guessed `affinity`, stays only for sessions that have begun and can reach it.',
    find(facts) {
      const { effective, nowMs, superseded } = facts
      const secs = lastingSessionSecsOf(facts)
      if (secs === undefined) return undefined
      const countsAnyRequest = superseded === undefined && !isAffinityGuessed(effective) && !facts.hasSessionRequests
      const usedAtMs = countsAnyRequest ? facts.usedAtMs : facts.sessionsUsedAtMs
      const verdict = decideStay({ sessions: { secs, usedAtMs, deadlineMs: superseded?.endsAtMs ?? NEVER }, nowMs })
      return verdict.kind === 'stop' ? undefined : keepLast(facts, verdict)
    },
  },
  {
    name: 'keep-warm',
    summary: 'At least 1, for `keep-warm-secs` after the last request, unless the version is superseded.',
    find(facts) {
      const secs = facts.superseded === undefined ? facts.effective['keep-warm-secs'] : undefined
      if (secs === undefined) return undefined
      const reason = `The last instance stays for ${secs} s after the last request (keep-warm-secs).`
      return keepLast(facts, { untilMs: facts.usedAtMs + secs * MS_PER_SECOND, reason })
    },
  },
  {
    name: 'loading',
    summary: `At least 1, for ${WARM_UP_SECONDS_MAX} s after the last request, if clients have left a new instance before its first answer, unless the version is superseded.`,
    find(facts) {
      if (!facts.mayBeLoading || facts.superseded !== undefined) return undefined
      const reason = 'The instance has not answered yet, and may still be loading for a client that has left.'
      return keepLast(
        facts,
        { untilMs: facts.usedAtMs + WARM_UP_SECONDS_MAX * MS_PER_SECOND, reason },
        { replaces: false },
      )
    },
  },
  {
    name: 'busy-check',
    summary:
      'At least 1, until the busy check reports no background work. Waiter sends the check only if no other rule keeps an instance.',
  },
]

/** The scaling policy chooses its target within these rules, and then adds the replacements for expired instances. */
export const POLICY_RULES: readonly Rule[] = [
  {
    name: 'max-instances',
    summary: 'At most `max-instances`.',
    find: ({ spec }) => ({ atMost: spec.maxInstances, reason: 'The limit comes from max-instances.' }),
  },
  {
    name: 'withdrawn',
    summary:
      "A withdrawn version keeps exactly 1 for debugging, until you write another version. It gets 0 if no present instance has been healthy and a start could rerun a Procfile's `release` command.",
    find(facts) {
      const { isWithdrawn, superseded } = facts
      if (!isWithdrawn || superseded === undefined || superseded.isOutOfUse) return undefined
      if (facts.mayRunReleaseLine && !facts.hasServed)
        return { atMost: 0, reason: 'The version was withdrawn, and another start could repeat its release line.' }
      return { atLeast: 1, atMost: 1, reason: 'The version was withdrawn, and keeps one instance for debugging.' }
    },
  },
  {
    name: 'superseded',
    summary:
      'A superseded version keeps at least 1 while in use or in its fallback period. After a minute without new requests, it shrinks to what its open requests need. From 0, it starts only for a request.',
    find: boundSuperseded,
  },
  {
    name: 'unknown-version',
    summary:
      'In the first seconds after a change of leader, a service without instances starts only for a request or an update.',
    find(facts) {
      const { nowMs, settledAtMs, requested, superseded, takeoverSize } = facts
      const isWanted = requested > 0 || takeoverSize > 0 || isAskedFor(facts)
      if (nowMs >= settledAtMs || superseded !== undefined || isWanted) return undefined
      const reason = 'The leader is new, and does not know yet whether this version is current.'
      return { atMost: 0, untilMs: settledAtMs, reason }
    },
  },
  {
    name: 'failing-starts',
    summary:
      'While new instances fail to start, Waiter tries one at a time: with 3 healthy instances, at most 4, or 3 if the load needs no more. A higher `min-instances` raises this cap.',
    find(facts) {
      if (!facts.hasFailingStarts) return undefined
      const atMost = limitFailingStarts(facts.spec, facts).maxInstances
      return { atMost, reason: 'Further instances fail to start, so at most one is tried at a time.' }
    },
  },
  {
    name: 'takeover',
    summary: 'At least as many as a new version needs for the load of the version that it replaces.',
    find({ takeoverSize }) {
      if (takeoverSize === 0) return undefined
      return { atLeast: takeoverSize, reason: 'This version is to take over from another one.' }
    },
  },
  {
    name: 'rollback',
    summary:
      'The old version keeps all its instances for a minute after a takeover, in case of a rollback. The rule ends early if the new version stops, or no request can fall back to the old version.',
    find({ hold, nowMs, superseded }) {
      if (nowMs >= hold.untilMs || superseded?.isOutlived) return undefined
      return { atLeast: hold.size, untilMs: hold.untilMs, reason: 'The version keeps its size in case of a rollback.' }
    },
  },
  {
    name: 'schedule',
    summary: 'At least the `instances` of each time window in `schedule` that is open now.',
    find({ scheduledInstances: atLeast, superseded }) {
      if (atLeast === 0 || superseded !== undefined) return undefined
      return { atLeast, reason: `A window of its schedule is open and keeps ${countOf(atLeast, 'instance')}.` }
    },
  },
  {
    name: 'always-on',
    summary: 'At least 1 with `always-on`, and in an open window of `schedule`.',
    find: ({ isAlwaysOn }) =>
      isAlwaysOn ? { atLeast: 1, reason: 'The service is always on, so one instance stays.' } : undefined,
  },
  {
    name: 'min-instances',
    summary: 'At least `min-instances`, and at least 1, for a current version that does not scale to zero.',
    isEvident: true,
    find({ scalesToZero, superseded, spec: { minInstances } }) {
      if (scalesToZero !== false || superseded !== undefined) return undefined
      if (minInstances > 1) return { atLeast: minInstances, reason: 'The minimum comes from min-instances.' }
      return { atLeast: 1, reason: 'The service does not scale to zero.' }
    },
  },
  {
    name: 'unknown-tokens',
    summary:
      'At least `min-instances`, and at least 1, for a service that runs or has a request, until the leader has read its tokens and knows whether it scales to zero.',
    isEvident: true,
    find(facts) {
      if (facts.scalesToZero !== undefined || !(isRunning(facts) || isAskedFor(facts))) return undefined
      const reason = 'The leader does not know yet whether the service scales to zero.'
      return { atLeast: Math.max(1, facts.spec.minInstances), reason }
    },
  },
  {
    name: 'request',
    summary: 'At least 1 while a request runs or waits.',
    isEvident: true,
    find: ({ outstanding }) => (outstanding > 0 ? { atLeast: 1, reason: 'A request needs an instance.' } : undefined),
  },
  {
    name: 'rollout',
    summary: 'A running service keeps 1 during a `traffic-split`, and for `fallback-period-secs` after an update.',
    find(facts) {
      const untilMs = facts.rolloutEndsAtMs
      if (facts.nowMs >= untilMs || !isRunning(facts)) return undefined
      const reason =
        untilMs === NEVER
          ? 'One instance stays while its token has a traffic-split.'
          : 'Its token was updated, so one instance stays until the fallback period (fallback-period-secs) has ended.'
      return { atLeast: 1, untilMs, reason }
    },
  },
  {
    name: 'expected-request',
    summary:
      'At least 1 after a router has asked for a start, or a release step has succeeded, until the expected request arrives or is overdue.',
    find({ nowMs, expectsRequestUntilMs: untilMs }) {
      if (nowMs >= untilMs) return undefined
      return { atLeast: 1, untilMs, reason: 'One instance stays for a request that is expected soon.' }
    },
  },
  {
    name: 'own-exit',
    summary:
      'An idle instance that exits with code 0 is not replaced before the next request, unless a rule above requires an instance.',
    find(facts, isKept) {
      const atMost = isKept ? undefined : facts.leftAfterExit
      if (atMost === undefined) return undefined
      return { atMost, reason: 'An idle instance has exited by itself, and the next request replaces it.' }
    },
  },
  {
    // Otherwise a slow or failing service would never become healthy, because its clients give up.
    name: 'unfinished-start',
    summary:
      'At least 1 while the service has instances but none is healthy, so that a slow start can finish after its clients have given up.',
    isEvident: true,
    find: facts =>
      isRunning(facts) && facts.healthy === 0
        ? { atLeast: 1, reason: 'A start goes on until an instance is healthy.' }
        : undefined,
  },
  {
    // This rule stands below every limit but the learner's own, because the owner has not asked for these instances.
    name: 'reserve',
    summary:
      'With `auto-tune`, the instances of a step that has helped stay. Their number halves every 30 s, and the rule ends after two minutes, or if the version is stopped or superseded.',
    find(facts) {
      const atLeast = Math.min(facts.reserve ?? 0, facts.spec.maxInstances)
      if (atLeast <= 1 || facts.superseded !== undefined || !isRunning(facts)) return undefined
      return { atLeast, reason: `Further instances helped in the last two minutes, so Waiter keeps ${atLeast}.` }
    },
  },
  {
    name: 'scale-out',
    summary:
      'With `auto-tune`, a service whose requests may be queueing gets up to four times its instances in one step, unless the cores are full. If they help, they become the `reserve`.',
    isTentative: true,
    find(facts) {
      const atLeast = Math.min(facts.scaleOut ?? 0, facts.spec.maxInstances)
      if (atLeast <= 1 || facts.superseded !== undefined || !isRunning(facts)) return undefined
      if (facts.growthLimit?.cause === 'routers') return undefined
      return { atLeast, reason: `Requests may be queueing, so Waiter gives the service ${atLeast} instances.` }
    },
  },
  {
    name: 'useful-instances',
    summary:
      'With `adaptive`, at most twice the running and starting instances, or 16 if that is more. No scale-up in a warm-up, or if routers or cores are full. With `auto-tune`, each step must help first.',
    find: ({ growthLimit }) => growthLimit && { atMost: growthLimit.atMost, reason: GROWTH_REASONS[growthLimit.cause] },
  },
]

export const RULES: readonly Rule[] = [...TOTAL_RULES, ...LAST_INSTANCE_RULES, ...POLICY_RULES]

/** The rules without `find`. */
export type SuppliedRule = 'standby' | 'share' | 'release-step' | 'lock' | 'instance-limit' | 'busy-check'

export function describeHeld(root: string): string {
  return `One instance stays while ${root} is in use.`
}

function boundSuperseded(facts: BoundFacts): Terms | undefined {
  const { superseded, hold, outstanding, nowMs } = facts
  if (superseded === undefined) return undefined
  if (!isRunning(facts) && !isAskedFor(facts)) return { atMost: 0, reason: 'Another version has replaced this one.' }
  const { instancesMax: atMost, untilMs } = limitSuperseded({
    outstanding,
    concurrencyLevel: facts.effective.affinity ? facts.effective['concurrency-level'] : facts.spec.concurrencyLevel,
    keepsSizeUntilMs: Math.max(superseded.quietAtMs, hold.untilMs, facts.expectsRequestUntilMs),
    keepsOneUntilMs: superseded.fallbackEndsAtMs,
    isOutlived: superseded.isOutlived,
    nowMs,
  })
  if (atMost === 0) return { atMost, untilMs, reason: 'Another version has replaced this one.' }
  const reason = 'Another version has replaced this one, which stays for the requests that may still reach it.'
  return { atLeast: 1, atMost, untilMs, reason }
}

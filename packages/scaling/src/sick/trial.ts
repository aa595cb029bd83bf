import { countOf, type InstanceId, type Millis } from '@waiter/base'
import type { Hang } from './fault-series.ts'
import type { Outcomes } from './results.ts'

/** A rest lasts at least this long, so that the suspect's running requests can still speak for it. */
const REST_MS_MIN = 1_000
/** Failures within a shorter time may be one burst on a route that fails everywhere, so the test goes on. */
const BURST_MS_MAX = 1_000
/** It ends anyway at this many times the failures that it needs, because each of them costs a client its answer. */
const BURST_FACTOR = 10
/** A step that gets too few requests ends the trial after this time. */
const STEP_MS_MAX = 600_000
/** The same limit for a test whose requests go to the siblings, as when the suspect has no free slot. */
const BYPASSED_TEST_MS_MAX = 30_000
/** The same limit for a rest while the queue stands, because the service needs the suspect's slots. */
const COSTLY_REST_MS_MAX = 10_000
/** In each rest, the siblings must end this many requests for each failure that a test needs. */
const ANSWERS_PER_FAILURE = 2
/** Siblings fail alike from this share of failures on. */
const ALIKE_SHARE = 1 / 3
/** From this share of failures at the siblings on, the suspect must fail `NOISY_FACTOR` times as many requests. */
const NOISY_SHARE = 0.1
const NOISY_FACTOR = 4

export interface TrialFacts {
  /** The number of requests that the suspect must fail in a test. */
  readonly failuresMin: number
  readonly hang: Hang | undefined
  /** The suspect's waiting requests, even if they are too few for a hang. */
  readonly waiting: number
  /** Until when the suspect may only be full. It is neither tested nor found sick before (rule K11). */
  readonly fullUntilMs: Millis
  readonly isQueueStanding: boolean
  readonly nowMs: Millis
}

export type Verdict =
  | { readonly kind: 'open'; readonly untilMs: Millis }
  | { readonly kind: 'undecided' | 'alike' }
  | { readonly kind: 'sick'; readonly evidence: string }

/**
 * Compares a suspect with its siblings (rules K2 to K5). In a _rest_ the siblings get all requests, and in a _test_ the
 * suspect is the first choice. Both thus get the same traffic in turns, whatever routes it has.
 */
export class Trial {
  readonly suspect: InstanceId
  /** The siblings that have failed like the suspect. They rest until the trial ends. */
  readonly excluded: Set<InstanceId> = new Set()
  step: 'rest' | 'test' = 'rest'
  /** How many instances share the traffic in a rest. */
  siblingCount = 1
  #sinceMs: Millis
  #siblings = { ended: 0, failed: 0 }
  /** The siblings' requests in the completed rests, and the suspect's failures in all tests. */
  #rests = { ended: 0, failed: 0 }
  #failures = 0
  #beforeTest = { failures: 0, hanging: 0 }
  /** When the first and the last failure of the present test were reported. */
  #failedMs: { readonly first: Millis; readonly last: Millis } | undefined

  constructor(suspect: InstanceId, nowMs: Millis) {
    this.suspect = suspect
    this.#sinceMs = nowMs
  }

  get isFirstRest(): boolean {
    return this.#rests.ended === 0
  }

  add(instanceId: InstanceId, { answered, failed }: Outcomes, nowMs: Millis): void {
    if (instanceId === this.suspect) {
      if (this.step !== 'test' || failed === 0) return
      this.#failures += failed
      this.#failedMs = { first: this.#failedMs?.first ?? nowMs, last: nowMs }
    } else if (!this.excluded.has(instanceId)) {
      this.#siblings.ended += answered + failed
      this.#siblings.failed += failed
    }
  }

  /** Lets a failing sibling rest too, and begins the comparison again with the others. */
  exclude(instanceId: InstanceId, nowMs: Millis): void {
    this.excluded.add(instanceId)
    this.#begin('rest', nowMs)
  }

  advance(facts: TrialFacts): Verdict {
    return this.step === 'rest' ? this.#advanceRest(facts) : this.#advanceTest(facts)
  }

  #advanceRest({ failuresMin, hang, waiting, fullUntilMs, isQueueStanding, nowMs }: TrialFacts): Verdict {
    const { ended, failed } = this.#siblings
    const limitMs = isQueueStanding ? COSTLY_REST_MS_MAX : STEP_MS_MAX
    if (ended < ANSWERS_PER_FAILURE * failuresMin) return this.#waitFor(limitMs, nowMs)
    if (failed >= ended * ALIKE_SHARE) return { kind: 'alike' }
    if (nowMs < fullUntilMs)
      return fullUntilMs <= this.#sinceMs + limitMs
        ? { kind: 'open', untilMs: fullUntilMs }
        : this.#waitFor(limitMs, nowMs)
    const all = { ended: this.#rests.ended + ended, failed: this.#rests.failed + failed }
    const needed = failuresMin * (all.failed < all.ended * NOISY_SHARE ? 1 : NOISY_FACTOR)
    const isProven = this.#failures >= needed || hang?.isOvertaken === true
    const untilMs = this.#sinceMs + REST_MS_MIN
    if (nowMs < untilMs) return { kind: 'open', untilMs }
    this.#rests = all
    if (isProven) return { kind: 'sick', evidence: this.#describe(hang, nowMs) }
    this.#beforeTest = { failures: this.#failures, hanging: waiting }
    return this.#begin('test', nowMs)
  }

  #advanceTest({ failuresMin, hang, nowMs }: TrialFacts): Verdict {
    // The requests that waited before the test are no evidence, whether they still hang or have failed since.
    const { failures, hanging } = this.#beforeTest
    const added = this.#failures - failures + (hang?.requests ?? 0) - hanging
    const { first = 0, last = 0 } = this.#failedMs ?? {}
    const mayBeBurst = hang === undefined && last - first < BURST_MS_MAX
    if (added >= failuresMin * (mayBeBurst ? BURST_FACTOR : 1) || hang?.isOvertaken) {
      this.#failures = failures + Math.max(0, added)
      return this.#begin('rest', nowMs)
    }
    const isBypassed = this.#siblings.ended >= ANSWERS_PER_FAILURE * failuresMin
    return this.#waitFor(isBypassed ? BYPASSED_TEST_MS_MAX : STEP_MS_MAX, nowMs)
  }

  #begin(step: Trial['step'], nowMs: Millis): Verdict {
    this.step = step
    this.#sinceMs = nowMs
    this.#siblings = { ended: 0, failed: 0 }
    this.#failedMs = undefined
    return { kind: 'open', untilMs: nowMs + STEP_MS_MAX }
  }

  #waitFor(limitMs: number, nowMs: Millis): Verdict {
    const untilMs = this.#sinceMs + limitMs
    return nowMs < untilMs ? { kind: 'open', untilMs } : { kind: 'undecided' }
  }

  #describe(hang: Hang | undefined, nowMs: Millis): string {
    const { ended, failed } = this.#rests
    const own =
      hang === undefined
        ? `failed ${countOf(this.#failures, 'request')} in a test`
        : `left ${countOf(hang.requests, 'request')} unanswered for up to ${Math.round((nowMs - hang.sinceMs) / 1_000)} s`
    return `Instance ${this.suspect} ${own}, while other instances answered ${ended - failed} of ${ended} in its place.`
  }
}

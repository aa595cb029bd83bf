import type { Millis } from '@waiter/base'
import { type Circumstances, Doubt } from './doubt.ts'
import { listSigns, slowAboveMs } from './failure-signs.ts'
import { type Counts, countSlower, type Sample, type TrafficFigures, TrafficLog } from './traffic-log.ts'
import type { WithdrawalCode } from './withdrawal-record.ts'

/** The running totals of a version's requests. */
export type VersionTraffic = TrafficFigures & Pick<Counts, 'begun' | 'ended'>

/** The totals of a new version and of its predecessor at one moment. */
export interface TrafficLook {
  readonly nowMs: Millis
  readonly own: VersionTraffic
  readonly other: VersionTraffic
}

export interface ProbationOptions {
  /** The predecessor's traffic from when it carried the load. */
  readonly usual: TrafficFigures
  /** This is earlier than the first look if an earlier leader has seen the takeover. */
  readonly tookOverAtMs: Millis
  /** True if either version has `affinity`. */
  readonly hasSessions: boolean
}

export type VersionVerdict =
  | { readonly kind: 'keep' }
  /**
   * The version is worse than its predecessor used to be, but may not be at fault. With `isCompared`, the predecessor
   * should get some of the requests. With `isLive`, requests still go wrong, and a verdict may follow soon.
   */
  | { readonly kind: 'doubt'; readonly isCompared: boolean; readonly isLive: boolean }
  | { readonly kind: 'withdraw'; readonly code: WithdrawalCode; readonly reason: string }

const KEEP: VersionVerdict = { kind: 'keep' }

/** Judges a version that has taken over by the results of its requests (rules J2 to J14). */
export class Probation {
  readonly #slowAboveMs: number
  readonly #log: TrafficLog
  readonly #doubts: readonly Doubt[]

  constructor({ usual, tookOverAtMs, hasSessions }: ProbationOptions, first: TrafficLook) {
    this.#slowAboveMs = slowAboveMs(usual)
    this.#log = new TrafficLog(this.#sampleOf(first))
    this.#doubts = listSigns(usual, hasSessions).map(sign => new Doubt(sign, this.#log, tookOverAtMs))
  }

  /** Call this when the totals have changed, and regularly while requests run or the version is in doubt. */
  review(look: TrafficLook, circumstances: Circumstances): VersionVerdict {
    this.#log.add(this.#sampleOf(look))
    let verdict = KEEP
    for (const doubt of this.#doubts) {
      const finding = doubt.review(circumstances)
      if (finding === undefined) continue
      if (finding.kind === 'withdraw') return { ...finding, code: doubt.sign.code }
      const { isCompared, isLive } = verdict.kind === 'doubt' ? verdict : finding
      verdict = { kind: 'doubt', isCompared: isCompared || finding.isCompared, isLive: isLive || finding.isLive }
    }
    return verdict
  }

  #sampleOf({ nowMs, own, other }: TrafficLook): Sample {
    return { atMs: nowMs, own: this.#countsOf(own), other: this.#countsOf(other) }
  }

  #countsOf({ begun, ended, finished, failed, latencyCounts }: VersionTraffic): Counts {
    return { begun, ended, finished, failed, slow: countSlower(latencyCounts, this.#slowAboveMs) }
  }
}

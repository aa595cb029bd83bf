import type { MemberId } from './member.ts'

/** The parameters of a suspicion's timeout. */
export interface SuspicionTerms {
  readonly minMs: number
  readonly maxMs: number
  /** This many independent confirmations reduce the timeout to the minimum. */
  readonly confirmationsWanted: number
}

/**
 * F2: the time in which a suspected member can refute the suspicion. It starts long and shrinks with every
 * confirmation: `max − log(c + 1) / log(k + 1) × (max − min)`.
 */
export class Suspicion {
  readonly #reporters: Set<MemberId>
  readonly #terms: SuspicionTerms
  #startedAtMs: number

  constructor(nowMs: number, reporter: MemberId, terms: SuspicionTerms) {
    this.#startedAtMs = nowMs
    this.#reporters = new Set([reporter])
    this.#terms = terms
  }

  /** Records a confirmation. Returns true if it is new and should be gossiped. */
  confirm(reporter: MemberId): boolean {
    if (this.#reporters.size > this.#terms.confirmationsWanted || this.#reporters.has(reporter)) return false
    this.#reporters.add(reporter)
    return true
  }

  /** H3: extends the timeout by the time for which this process was paused. */
  postpone(byMs: number): void {
    this.#startedAtMs += byMs
  }

  get deadlineMs(): number {
    return this.#startedAtMs + suspicionTimeoutMs(this.#reporters.size - 1, this.#terms)
  }
}

/** F2: computes the timeout of a suspicion. */
export function suspicionTimeoutMs(
  confirmations: number,
  { minMs, maxMs, confirmationsWanted }: SuspicionTerms,
): number {
  if (confirmationsWanted < 1) return minMs
  const share = Math.log(confirmations + 1) / Math.log(confirmationsWanted + 1)
  return Math.max(minMs, maxMs - share * (maxMs - minMs))
}

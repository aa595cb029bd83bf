import type { Millis } from '@waiter/base'

/** So many more clients must give up than the answers make up for, or this share of the queue if that is more. */
const EVIDENCE_MIN = 5
const EVIDENCE_QUEUE_SHARE = 0.05
/** Four answers make up for one client that gave up. */
const ANSWER_WEIGHT = 0.25
const EVIDENCE_HALF_LIFE_MS = 30_000
/** An empty queue ends newest-first only this long after the last evidence, because an overload has short gaps. */
const HOLD_MS = 5_000
/** A queue that does not empty returns to its order after so long without a client that gives up. */
const PATIENT_MS = 60_000

/** The order of a service's queue, and what `decideQueueOrder` remembers. */
export interface QueueOrder {
  readonly isNewestFirst: boolean
  /** The clients that gave up and that no answers have made up for, as of `atMs`. */
  readonly evidence: number
  readonly atMs: Millis
  /** When the evidence last sufficed. */
  readonly provenAtMs: Millis
  /** When a client last gave up. */
  readonly leftAtMs: Millis
}

export const IN_ORDER: QueueOrder = { isNewestFirst: false, evidence: 0, atMs: 0, provenAtMs: 0, leftAtMs: 0 }

/** The figures of all routers together. */
export interface QueueOrderInput {
  /** The requests that were given up, and the answers, since the last call. */
  readonly left: number
  readonly answers: number
  /** Those of `left` that an instance already had. */
  readonly dropped?: number
  readonly waiting: number
  /** True while so many clients leave the limited routes that only a new request can be answered in time. */
  readonly isLosing?: boolean | undefined
  readonly nowMs: Millis
}

/**
 * Decides whether a service with `auto-tune` serves its newest requests first (rules Q1 and Q2). Begin with `IN_ORDER`.
 * Call it with every load report, and about once a second while the result is newest-first.
 */
export function decideQueueOrder(before: QueueOrder, input: QueueOrderInput): QueueOrder {
  const { left, answers, waiting, nowMs } = input
  const kept = before.evidence === 0 ? 0 : before.evidence * 0.5 ** ((nowMs - before.atMs) / EVIDENCE_HALF_LIFE_MS)
  // Without a queue, the order is not the reason why clients give up.
  const evidence = Math.max(0, kept + (waiting > 0 ? left : 0) - answers * ANSWER_WEIGHT)
  // Clients that leave just after they got a slot show that the whole queue is too old.
  const needed = (input.dropped ?? 0) > 1 ? EVIDENCE_MIN : Math.max(EVIDENCE_MIN, waiting * EVIDENCE_QUEUE_SHARE)
  if (input.isLosing || (waiting > 0 && left > 0 && evidence >= needed))
    return { isNewestFirst: true, evidence: 0, atMs: nowMs, provenAtMs: nowMs, leftAtMs: nowMs }
  const { provenAtMs } = before
  const leftAtMs = left > 0 ? nowMs : before.leftAtMs
  const isOver = (waiting === 0 && nowMs - provenAtMs >= HOLD_MS) || nowMs - leftAtMs >= PATIENT_MS
  const isNewestFirst = before.isNewestFirst && !isOver
  return isNewestFirst || evidence > 0 ? { isNewestFirst, evidence, atMs: nowMs, provenAtMs, leftAtMs } : IN_ORDER
}

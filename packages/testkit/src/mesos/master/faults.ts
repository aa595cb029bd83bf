import { createPrng } from '@waiter/base'
import type { Call } from '../messages.ts'

/**
 * - `refuse`: the master answers 503 and does nothing.
 * - `ignore`: it answers 202 and does nothing.
 * - `cut`: it carries the call out, and the connection breaks before the answer.
 */
export type CallFault = 'refuse' | 'ignore' | 'cut'

/** Things that a real cluster does now and then. Each is a probability, and 0 by default. */
export interface FaultRates {
  /** A call is refused or cut. */
  readonly failedCall?: number
  /** The CPUs of an agent come in one offer, and its other resources in another. */
  readonly splitOffer?: number
  /** An offer is rescinded just before it is accepted. */
  readonly rescindedOffer?: number
  /** A status update arrives twice in a row. */
  readonly duplicateUpdate?: number
  /** An event arrives in two chunks. */
  readonly splitRecord?: number
}

/** The faults of the masters. The same seed gives the same sequence of decisions. */
export class Faults {
  rates: FaultRates = {}
  /** Sees each valid call before the master does, and can make it fail. */
  onCall: (call: Call) => CallFault | undefined = () => undefined
  /** The streams stay open but carry nothing, not even heartbeats. */
  isSilent = false
  readonly random: () => number

  constructor(seed: number) {
    const prng = createPrng(seed)
    this.random = () => prng.next()
  }

  happens(fault: keyof FaultRates): boolean {
    return this.random() < (this.rates[fault] ?? 0)
  }

  decide(call: Call): CallFault | undefined {
    const chosen = this.onCall(call)
    if (chosen !== undefined || !this.happens('failedCall')) return chosen
    return this.random() < 0.5 ? 'refuse' : 'cut'
  }
}

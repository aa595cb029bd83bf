import { createPrng } from '@waiter/base'
import type { Call } from '../messages.ts'

/**
 * A fault in a call to the master:
 * - `refuse`: the master returns 503 and does nothing.
 * - `ignore`: the master returns 202 and does nothing.
 * - `cut`: the master executes the call, and the connection breaks before the response.
 */
export type CallFault = 'refuse' | 'ignore' | 'cut'

/** The probabilities of faults that occasionally occur in a real cluster. Each is 0 by default. */
export interface FaultRates {
  /** A call is refused, or its connection breaks before the response. */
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

/** Injects faults into the masters. The same seed gives the same sequence of decisions. */
export class Faults {
  rates: FaultRates = {}
  /** A hook that runs before the master handles a valid call, and can make the call fail. */
  onCall: (call: Call) => CallFault | undefined = () => undefined
  /** If true, event streams stay open but send nothing, not even heartbeats. */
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

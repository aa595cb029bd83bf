import { createPrng } from '@waiter/base'

const FAULTS = ['429', '500', '503', 'lost-response', 'watches-end', 'watches-stall', 'watches-expire'] as const
export type Fault = (typeof FAULTS)[number]

const BURST_REQUESTS_MAX = 5

export interface SeededFaultOptions {
  readonly seed: number
  /** The probability that a request triggers a fault. The default is 0.1. */
  readonly rate?: number
}

/** Yields a fault or undefined for each request. The same seed gives the same sequence. 429 and 5xx come in bursts. */
export function* drawFaults({ seed, rate = 0.1 }: SeededFaultOptions): Generator<Fault | undefined, never> {
  const prng = createPrng(seed)
  for (;;) {
    const fault = prng.next() < rate ? FAULTS[prng.below(FAULTS.length)] : undefined
    const requests = Number(fault) > 0 ? 1 + prng.below(BURST_REQUESTS_MAX) : 1
    for (let index = 0; index < requests; index++) yield fault
  }
}

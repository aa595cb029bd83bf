import { computeRetryMs } from '@waiter/base'

/** The longest delay is also the longest time that Waiter needs to notice that a platform has recovered. */
const RETRY = { firstMs: 100, maxMs: 5_000 }

/** Returns the delay after `failures` consecutive failed calls to a platform's API. */
export function computeRetryDelayMs(failures: number, chance: number = Math.random()): number {
  return computeRetryMs(RETRY, failures, () => chance)
}

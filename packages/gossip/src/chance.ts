import type { Prng } from '@waiter/base'

/** Returns a copy in random order (Fisher–Yates shuffle). */
export function shuffled<T>(items: readonly T[], random: Prng): T[] {
  const result = [...items]
  for (let at = result.length - 1; at > 0; at--) {
    const other = random.below(at + 1)
    const kept = result[at]!
    result[at] = result[other]!
    result[other] = kept
  }
  return result
}

/** Returns a random sample of at most `count` distinct items. */
export function sample<T>(items: readonly T[], count: number, random: Prng): T[] {
  return items.length <= count ? [...items] : shuffled(items, random).slice(0, count)
}

/** Returns 0.9 to 1.1 times the interval, so that the periodic timers of different members do not all fire together. */
export function jittered(intervalMs: number, random: Prng): number {
  return intervalMs * (0.9 + random.next() * 0.2)
}

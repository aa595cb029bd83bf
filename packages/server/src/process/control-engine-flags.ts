import { getHeapStatistics } from 'node:v8'

/** The heap limit of a control process. A leader of 10,000 services keeps about 260 MB (benchmarks/leader/README.md). */
export const OLD_SPACE_MB = 1_536
/** V8 grows the young generation in a storm of starts, or for a list of thousands of pods. This limit saves 60 MB. */
const SEMI_SPACE_MB = 32
/** Garbage may add this much to the live objects. Each full collection costs such a leader 300 ms or more. */
const GROWTH_PERCENT = 100
/**
 * In a burst, messages wait long enough to survive a collection. V8 would then allocate all later ones in the old
 * generation, and need a full collection every few seconds.
 */
export const NO_PRETENURING = '--no-allocation-site-pretenuring'
const BYTES_PER_MB = 2 ** 20

/** @param given the operator's flags for Node; a limit among them is kept */
export function controlEngineFlags(given: readonly string[]): readonly string[] {
  const isGiven = (name: string): boolean => given.some(text => text.replaceAll('_', '-').includes(name))
  // On a small machine Node's own limits are lower.
  const ownMb = Math.floor(getHeapStatistics().heap_size_limit / BYTES_PER_MB)
  const flags: string[] = []
  if (!isGiven('max-old-space-size'))
    flags.push(`--max-old-space-size=${Math.min(OLD_SPACE_MB, ownMb)}`, `--heap-growing-percent=${GROWTH_PERCENT}`)
  if (!isGiven('semi-space-size') && ownMb > OLD_SPACE_MB) flags.push(`--max-semi-space-size=${SEMI_SPACE_MB}`)
  if (!isGiven('allocation-site-pretenuring')) flags.push(NO_PRETENURING)
  return flags
}

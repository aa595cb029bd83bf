import { getHeapStatistics } from 'node:v8'

/**
 * The heap limit of a control process. V8 lets the old generation grow to four times the live objects, but to less than
 * twice under this limit. That saves 250 MB in a leader of 10,000 services (benchmarks/leader/README.md).
 */
export const OLD_SPACE_MB = 1_536
/** V8 grows the young generation in a storm of starts, or for a list of thousands of pods. This limit saves 60 MB. */
const SEMI_SPACE_MB = 32
const BYTES_PER_MB = 2 ** 20

/** @param given the operator's flags for Node; a limit among them is kept */
export function controlEngineFlags(given: readonly string[]): readonly string[] {
  const isGiven = (name: string): boolean => given.some(text => text.replaceAll('_', '-').includes(name))
  // On a small machine Node's own limits are lower.
  const ownMb = Math.floor(getHeapStatistics().heap_size_limit / BYTES_PER_MB)
  const flags: string[] = []
  if (!isGiven('max-old-space-size')) flags.push(`--max-old-space-size=${Math.min(OLD_SPACE_MB, ownMb)}`)
  if (!isGiven('semi-space-size') && ownMb > OLD_SPACE_MB) flags.push(`--max-semi-space-size=${SEMI_SPACE_MB}`)
  return flags
}

import { getHeapStatistics } from 'node:v8'
import { MIB } from '@waiter/base'
import { GROWTH_PERCENT } from './heap-growth.ts'

/** The heap limit of a control process. A leader of 10,000 services keeps over 300 MB (benchmarks/leader/README.md). */
export const OLD_SPACE_MB = 1_536
/**
 * The size limit of V8's young generation (semi-space), which V8 would grow during a burst of instance starts or a
 * large Kubernetes pod listing. The limit saves 60 MB.
 */
const SEMI_SPACE_MB = 32
/**
 * Disables pretenuring. In a burst, queued messages survive a collection, so V8 would allocate all later ones in the
 * old generation and need a full collection every few seconds.
 */
export const NO_PRETENURING = '--no-allocation-site-pretenuring'
/**
 * V8's most expensive compiler waits for this many calls of a function, instead of 3,000. A new leader would
 * otherwise compile hundreds of functions in its first minute, when the cores are most likely to be full.
 */
const TURBOFAN_CALLS = 30_000

/** Returns the V8 flags for a control process. Heap limits among the operator's flags (`given`) take precedence. */
export function controlEngineFlags(given: readonly string[]): readonly string[] {
  const isGiven = (name: string): boolean => given.some(text => text.replaceAll('_', '-').includes(name))
  // Never exceed Node's default heap limit, which is lower on a small machine.
  const ownMb = Math.floor(getHeapStatistics().heap_size_limit / MIB)
  const flags: string[] = []
  if (!isGiven('max-old-space-size'))
    flags.push(`--max-old-space-size=${Math.min(OLD_SPACE_MB, ownMb)}`, `--heap-growing-percent=${GROWTH_PERCENT}`)
  if (!isGiven('semi-space-size') && ownMb > OLD_SPACE_MB) flags.push(`--max-semi-space-size=${SEMI_SPACE_MB}`)
  if (!isGiven('allocation-site-pretenuring')) flags.push(NO_PRETENURING)
  // Lets the process free the buffers of a large transfer as it goes, and its young garbage while it is idle.
  if (!isGiven('expose-gc')) flags.push('--expose-gc')
  if (!isGiven('invocation-count-for-turbofan')) flags.push(`--invocation-count-for-turbofan=${TURBOFAN_CALLS}`)
  return flags
}

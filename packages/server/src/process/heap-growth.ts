import type { CancelTimer, Clock } from '@waiter/base'
import { onEachFullCollection, systemClock } from '@waiter/base/node'

/** How much the heap may grow between full collections, each of which takes 300 ms or more on a large leader. */
export const GROWTH_PERCENT = 100
const CHECK_EVERY_MS = 30_000
/** A smaller heap has little garbage, and must be free to grow in a burst. */
const LARGE_HEAP_BYTES = 100 * 2 ** 20
/** A process whose event loop is busier than this has no time for further collections. */
const BUSY_SHARE = 0.7
const CALM_GROWTH_PERCENT = 30
const BURST = { gapMs: 1_000, growthPercent: 200 }

/** Chooses by how many percent the heap of a control process may grow between two full collections. */
export function chooseHeapGrowth(heapBytes: number, busyShare: number): number {
  return heapBytes > LARGE_HEAP_BYTES && busyShare < BUSY_SHARE ? CALM_GROWTH_PERCENT : GROWTH_PERCENT
}

/**
 * Limits the garbage of a router that has started. V8 would let its heap grow to three times what it needs. As a flag of
 * the start, the limit would slow down the loading of many tokens.
 */
export function limitHeapGrowth(): void {
  if (!process.execArgv.some(flag => flag.startsWith('--heap-growing-percent')))
    followCollections(setGrowth, onEachFullCollection, systemClock.schedule)
}

/**
 * Lets the heap grow further if a full collection soon follows another. A queue is growing then, so collections would free
 * nothing, and each would pause all services. V8 reads the setting at the end of a collection.
 */
export function followCollections(
  set: (percent: number) => void,
  onEach: (collected: () => void) => void,
  schedule: Clock['schedule'],
): void {
  let cancel: CancelTimer | undefined
  set(CALM_GROWTH_PERCENT)
  onEach(() => {
    cancel?.()
    set(BURST.growthPercent)
    cancel = schedule(BURST.gapMs, () => set(CALM_GROWTH_PERCENT))
  })
}

function setGrowth(percent: number): void {
  process.getBuiltinModule('node:v8').setFlagsFromString(`--heap-growing-percent=${percent}`)
}

/**
 * Collects a large heap sooner while the process has time for it. Otherwise a control process with many tokens, which is
 * never idle and never busy, would fill as much memory again with garbage. Another `--heap-growing-percent`, or none, stays.
 */
export function adaptHeapGrowth(): void {
  if (!process.execArgv.includes(`--heap-growing-percent=${GROWTH_PERCENT}`)) return
  let before = performance.eventLoopUtilization()
  let percent = GROWTH_PERCENT
  setInterval(() => {
    const { utilization } = performance.eventLoopUtilization(before)
    before = performance.eventLoopUtilization()
    const chosen = chooseHeapGrowth(process.memoryUsage().heapUsed, utilization)
    if (chosen !== percent) setGrowth(chosen)
    percent = chosen
  }, CHECK_EVERY_MS).unref()
}

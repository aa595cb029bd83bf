// This module follows V8's full garbage collections. Node reports their beginning and end a turn of the event loop late.

const listeners: (() => void)[] = []
let isObserving = false
/** True while V8 marks the heap for a full collection, in small steps beside the program. */
let isMarking = false

function observe(): void {
  if (isObserving) return
  isObserving = true
  const { constants, PerformanceObserver } = process.getBuiltinModule('node:perf_hooks')
  new PerformanceObserver(list => {
    for (const entry of list.getEntries()) {
      const { kind } = (entry as typeof entry & { readonly detail: { readonly kind: number } }).detail
      isMarking =
        kind === constants.NODE_PERFORMANCE_GC_INCREMENTAL ||
        (isMarking && kind !== constants.NODE_PERFORMANCE_GC_MAJOR)
      if (kind === constants.NODE_PERFORMANCE_GC_MAJOR) for (const collected of listeners) collected()
    }
  }).observe({ type: 'gc' })
}

export function onEachFullCollection(collected: () => void): void {
  observe()
  listeners.push(collected)
}

/**
 * Returns a function that collects the young generation, unless V8 is marking. It would then finish the full collection
 * instead, in one pause of up to 90 ms on a router with a long queue. The function needs `--expose-gc`, or does nothing.
 */
export function openYoungCollector(): () => void {
  observe()
  return () => {
    if (!isMarking) globalThis.gc?.({ type: 'minor' })
  }
}

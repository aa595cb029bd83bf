// This module follows and paces V8's garbage collections.

/** V8 collects the young generation once it is this full. */
const TRIGGER_PERCENT = { usual: 80, hurried: 20 }
const HURRY_MS = 1_000

/** Calls `collected` after each full collection. Node reports it a turn of the event loop late. */
export function onEachFullCollection(collected: () => void): void {
  const { constants, PerformanceObserver } = process.getBuiltinModule('node:perf_hooks')
  new PerformanceObserver(list => {
    for (const entry of list.getEntries()) {
      const { kind } = (entry as typeof entry & { readonly detail: { readonly kind: number } }).detail
      if (kind === constants.NODE_PERFORMANCE_GC_MAJOR) collected()
    }
  }).observe({ type: 'gc' })
}

let hurry: NodeJS.Timeout | undefined

/** For the next second, makes V8 collect the young generation four times as often, and so in shorter pauses. */
export function hurryYoungCollections(): void {
  if (hurry === undefined) setTrigger(TRIGGER_PERCENT.hurried)
  clearTimeout(hurry)
  hurry = setTimeout(() => {
    hurry = undefined
    setTrigger(TRIGGER_PERCENT.usual)
  }, HURRY_MS).unref()
}

function setTrigger(percent: number): void {
  process.getBuiltinModule('node:v8').setFlagsFromString(`--minor-gc-task-trigger=${percent}`)
}

const TICK_MS = 10

const listeners = new Set<() => void>()
let timer: NodeJS.Timeout | undefined

/** Calls the listener at each tick. All runs share one timer, because waking a process costs more than most requests. */
export function onTick(listener: () => void): Disposable {
  listeners.add(listener)
  timer ??= setInterval(() => {
    for (const each of listeners) each()
  }, TICK_MS)
  return {
    [Symbol.dispose]: () => {
      listeners.delete(listener)
      if (listeners.size > 0) return
      clearInterval(timer)
      timer = undefined
    },
  }
}

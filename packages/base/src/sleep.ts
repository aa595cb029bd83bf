import type { Clock } from './clocks.ts'
import type { Millis } from './ids.ts'

/**
 * The part of `AbortSignal` that this package needs. It is declared here because this code is compiled without Node or DOM
 * types.
 */
export interface Signal {
  readonly aborted: boolean
  addEventListener(type: 'abort', listener: () => void): void
  removeEventListener(type: 'abort', listener: () => void): void
}

/** Resolves after `delayMs`, or as soon as `signal` aborts. Never rejects. */
export function sleep(clock: Pick<Clock, 'schedule'>, delayMs: Millis, signal: Signal): Promise<void> {
  if (signal.aborted) return Promise.resolve()
  return new Promise(resolve => {
    const end = (): void => {
      cancelTimer()
      signal.removeEventListener('abort', end)
      resolve()
    }
    const cancelTimer = clock.schedule(delayMs, end)
    signal.addEventListener('abort', end)
  })
}

import crypto from 'node:crypto'
import { getEventListeners } from 'node:events'
import fs from 'node:fs/promises'
import http from 'node:http'
import { syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers/promises'
import type { Clock } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { requestFromInstance } from './instance-calls.ts'
import type { TokenWorld } from './token-world.ts'

/** The part of Node's `Timeout` that routers use. */
class VirtualTimer {
  cancel: () => void = () => undefined

  unref(): this {
    return this
  }
}

/**
 * Replaces the clocks, timers, random numbers, files and HTTP client of this thread with those of the simulated process that
 * is running. A whole router can then run unchanged, although it calls `Date.now` and `setTimeout` directly.
 */
export function virtualizeGlobals(world: TokenWorld): Disposable {
  const { time, random } = world
  const clock = (): Clock => {
    if (time.current === undefined) throw new Error('code that belongs to no simulated process has used a global clock')
    return time.current.clock
  }
  const clear = (timer: VirtualTimer | undefined): void => timer?.cancel()
  const start = (task: () => void, delayMs: number, isRepeated: boolean): VirtualTimer => {
    const timer = new VirtualTimer()
    const arm = (): void => {
      timer.cancel = clock().schedule(Math.max(1, delayMs), () => {
        if (isRepeated) arm()
        task()
      })
    }
    arm()
    return timer
  }
  const nowMs = (): number => clock().nowMs()
  const wallMs = (): number => clock().wallMs()
  const combine = AbortSignal.any.bind(AbortSignal)
  const combined: AbortSignal[] = []
  const restores = [
    replace(globalThis, {
      setTimeout: (task: () => void, delayMs = 0) => start(task, delayMs, false),
      setInterval: (task: () => void, delayMs = 0) => start(task, delayMs, true),
      setImmediate: (task: () => void) => clock().soon(task),
      clearTimeout: clear,
      clearInterval: clear,
    }),
    replace(systemClock, { nowMs, wallMs }),
    replace(Date, { now: wallMs }),
    replace(performance, { now: nowMs }),
    replace(Math, { random: () => random.next() }),
    replace(crypto, {
      randomInt: (bound: number) => random.below(bound),
      randomBytes: (length: number) => Buffer.from(Array.from({ length }, () => random.below(256))),
    }),
    replace(timers, { setTimeout: (delayMs: number) => new Promise<void>(resolve => start(resolve, delayMs, false)) }),
    replace(AbortSignal, {
      any: (signals: AbortSignal[]) => {
        const signal = combine(signals)
        combined.push(signal)
        return signal
      },
      timeout: (delayMs: number) => {
        const controller = new AbortController()
        start(() => controller.abort(), delayMs, false)
        return controller.signal
      },
    }),
    // Routers look for callers in /proc. Reading the real one would take real time, and so change the order of events.
    replace(fs, { open: () => Promise.reject(new Error('simulated hosts have no files')) }),
    replace(http, { request: requestFromInstance.bind(undefined, world) }),
  ]
  syncBuiltinESMExports()
  return {
    [Symbol.dispose]: () => {
      for (const restore of restores) restore()
      syncBuiltinESMExports()
      // Node keeps a combined signal while it has listeners, and with it the whole world of a seed.
      for (const signal of combined)
        for (const listener of getEventListeners(signal, 'abort'))
          signal.removeEventListener('abort', listener as () => void)
    },
  }
}

/** @returns a function that restores the original properties */
function replace(target: object, replacements: Record<string, unknown>): () => void {
  const originals = Object.fromEntries(Object.keys(replacements).map(key => [key, Reflect.get(target, key)]))
  Object.assign(target, replacements)
  return () => Object.assign(target, originals)
}

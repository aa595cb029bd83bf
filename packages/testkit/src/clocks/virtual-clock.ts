import type { CancelTimer, Clock } from '@waiter/base'

const TURNS_MAX = 10_000
const FIRINGS_MAX = 1_000_000

interface Timer {
  readonly atMs: number
  readonly task: () => void
}

/** A clock that stands still until a test advances it. Timers that are due together fire in the order of creation. */
export class VirtualClock implements Clock {
  #nowMs: number
  #wallShiftMs = 0
  readonly #soon: (() => void)[] = []
  readonly #timers = new Set<Timer>()
  /** The number of timers created so far. */
  scheduled = 0

  constructor(startMs = 1_700_000_000_000) {
    this.#nowMs = startMs
  }

  readonly nowMs = (): number => this.#nowMs

  readonly wallMs = (): number => this.#nowMs + this.#wallShiftMs

  readonly schedule = (delayMs: number, task: () => void): CancelTimer => {
    this.scheduled += 1
    const timer = { atMs: this.#nowMs + Math.max(0, delayMs), task }
    this.#timers.add(timer)
    return () => void this.#timers.delete(timer)
  }

  readonly soon = (task: () => void): void => {
    this.#soon.push(task)
  }

  /** Calls `tick` every `periodMs`, as the `clock` option of `@waiter/proxy` requires. */
  every(periodMs: number, tick: () => void): CancelTimer {
    const repeat = (): void => {
      cancel = this.schedule(periodMs, repeat)
      tick()
    }
    let cancel = this.schedule(periodMs, repeat)
    return () => cancel()
  }

  get pendingTimers(): number {
    return this.#timers.size
  }

  /** Makes the wall clock jump. The monotonic clock does not move. */
  setWallClock(byMs: number): void {
    this.#wallShiftMs += byMs
  }

  /** Runs pending promise callbacks and the tasks queued with `soon` until none is left. Time does not advance. */
  async settle(): Promise<void> {
    for (let turn = 0; turn < TURNS_MAX; turn++) {
      for (const task of this.#soon.splice(0)) task()
      await new Promise<void>(resolve => setImmediate(resolve))
      if (this.#soon.length === 0) return
    }
    throw new Error(`tasks are still being queued after ${TURNS_MAX} turns`)
  }

  /**
   * Advances the clock by `ms`. Each timer fires at its due time, and the promise callbacks and queued tasks that it
   * triggers run before the next timer fires.
   */
  async advance(ms: number): Promise<void> {
    const due = this.#takeDue(this.#nowMs + ms)
    await this.settle()
    for (const task of due) {
      task()
      await this.settle()
    }
  }

  /**
   * Advances the clock and fires the due timers synchronously. Promise callbacks and queued tasks do not run in
   * between.
   */
  advanceSync(ms: number): void {
    for (const task of this.#takeDue(this.#nowMs + ms)) task()
  }

  /** Moves the clock to each timer in turn and yields its task. Then moves the clock to `endMs`. */
  *#takeDue(endMs: number): Generator<() => void> {
    for (let firing = 0; firing < FIRINGS_MAX; firing++) {
      let next: Timer | undefined
      for (const timer of this.#timers) if (next === undefined || timer.atMs < next.atMs) next = timer
      if (next === undefined || next.atMs > endMs) {
        this.#nowMs = endMs
        return
      }
      this.#timers.delete(next)
      this.#nowMs = Math.max(this.#nowMs, next.atMs)
      yield next.task
    }
    throw new Error(`timers are still due after ${FIRINGS_MAX} have fired`)
  }
}

import type { Clocks } from '@waiter/base'
import type { SimTime } from './sim-time.ts'

/** When the simulated world begins, in epoch milliseconds. */
const EPOCH_MS = 1_700_000_000_000

/** A machine's clocks: one on the wall, which can be set, and one that only stands still while the machine sleeps. */
export class SimHost implements Clocks {
  readonly name: string
  readonly #time: SimTime
  #wallShiftMs = 0
  #wallShiftMsMax = 0
  #sleptMs = 0
  #asleepSinceMs = 0
  #asleepUntilMs = 0

  constructor(time: SimTime, name: string) {
    this.#time = time
    this.name = name
  }

  wallMs(): number {
    return EPOCH_MS + this.#time.nowMs + this.#wallShiftMs
  }

  nowMs(): number {
    return (this.#isAsleep ? this.#asleepSinceMs : this.#time.nowMs) - this.#sleptMs
  }

  setWallClock(byMs: number): void {
    this.#wallShiftMs += byMs
    this.#wallShiftMsMax = Math.max(this.#wallShiftMsMax, this.#wallShiftMs)
  }

  /** The time that the wall clock would show if it had not gone back from its most advanced setting. */
  get wallMsMax(): number {
    return EPOCH_MS + this.#time.nowMs + this.#wallShiftMsMax
  }

  sleep(ms: number): void {
    if (this.#isAsleep) return
    const { nowMs } = this.#time
    this.#asleepSinceMs = nowMs
    this.#asleepUntilMs = nowMs + ms
    this.#time.after(ms, () => {
      this.#sleptMs += ms
    })
  }

  /** Calls back when so much time has passed by the clock that stands still during sleep. */
  after(delayMs: number, run: () => void): void {
    const dueMs = this.nowMs() + delayMs
    const look = (): void => {
      const leftMs = dueMs - this.nowMs()
      if (leftMs > 0 || this.#isAsleep) wait(leftMs)
      else run()
    }
    const wait = (leftMs: number): void => this.#time.after(leftMs + this.leftAsleepMs, look)
    wait(delayMs)
  }

  /** It sleeps for so long from now. */
  get leftAsleepMs(): number {
    return Math.max(0, this.#asleepUntilMs - this.#time.nowMs)
  }

  get #isAsleep(): boolean {
    return this.leftAsleepMs > 0
  }
}

import type { ProxyLimits } from '../contract/limits.ts'
import { type TimerWheel, WheelTimer } from '../time/timer-wheel.ts'

/** The request body whose upload rate a `BodyRateWatch` measures. */
export interface WatchedBody {
  readonly requestBytes: number
  /** Whether the body is paused because the backend is not reading it. */
  readonly isHeld: boolean
  readonly awaitsContinue: boolean
  onTooSlow(): void
}

/** Enforces the minimum upload rate (`bodyBytesPerSecondMin`) for one request body at a time. */
export class BodyRateWatch {
  readonly #limits: ProxyLimits
  readonly #body: WatchedBody
  readonly #timer: WheelTimer
  #bytesAtWindowStart = 0

  constructor(limits: ProxyLimits, wheel: TimerWheel, body: WatchedBody) {
    this.#limits = limits
    this.#body = body
    this.#timer = new WheelTimer(wheel, () => this.#onWindowEnd())
  }

  start(): void {
    this.#bytesAtWindowStart = this.#body.requestBytes
    this.#timer.arm(this.#limits.bodyRateWindowMs)
  }

  stop(): void {
    this.#timer.release()
  }

  #onWindowEnd(): void {
    const { bodyBytesPerSecondMin, bodyRateWindowMs } = this.#limits
    const body = this.#body
    const isSlow = body.requestBytes - this.#bytesAtWindowStart < (bodyBytesPerSecondMin * bodyRateWindowMs) / 1_000
    if (isSlow && !body.isHeld && !body.awaitsContinue) body.onTooSlow()
    else this.start()
  }
}

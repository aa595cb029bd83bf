/**
 * H1: the local health score of Lifeguard (an extension of SWIM), from 0 (healthy) to `max − 1`. The score rises when
 * this member's probes go unanswered, or when it has to refute a claim that it is dead. All timeouts are multiplied by
 * score + 1, so an unhealthy member is slower to suspect others.
 */
export class LocalHealth {
  readonly #max: number
  readonly #loopDelayStepMs: number
  #earned = 0
  #loopPenalty = 0

  constructor(options: { readonly awarenessMax: number; readonly loopDelayStepMs: number }) {
    this.#max = options.awarenessMax - 1
    this.#loopDelayStepMs = options.loopDelayStepMs
  }

  get score(): number {
    return Math.min(this.#max, this.#earned + this.#loopPenalty)
  }

  worsen(points: number): void {
    this.#earned = Math.min(this.#max, this.#earned + points)
  }

  improve(): void {
    this.#earned = Math.max(0, this.#earned - 1)
  }

  /** H2: records the event loop's delay, which makes responses late. It replaces the previous measurement. */
  noteLoopDelay(delayMs: number): void {
    const steps = delayMs / this.#loopDelayStepMs
    this.#loopPenalty = steps < 1 ? 0 : Math.min(this.#max, 1 + Math.floor(Math.log2(steps)))
  }
}

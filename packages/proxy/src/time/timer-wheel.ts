import type { Clock } from './clock.ts'

/** The length of a tick, which is the resolution of all timeouts. */
const TICK_MS = 100
/** The number of slots, a power of two for masking. A longer delay stays in its slot for several rounds. */
const SLOT_COUNT = 1024
const NEVER = -1

/**
 * A timer on the wheel. Extending an armed timer costs one field write: the wheel checks the deadline only when it
 * reaches the old slot, and then moves the timer.
 */
export class WheelTimer {
  readonly #wheel: TimerWheel
  readonly #onTimeout: () => void
  /** The links of the slot's list. Only the wheel may use them. */
  next: WheelTimer | null = null
  previous: WheelTimer | null = null
  slotTick: number = NEVER
  deadlineTick: number = NEVER

  constructor(wheel: TimerWheel, onTimeout: () => void) {
    this.#wheel = wheel
    this.#onTimeout = onTimeout
  }

  get isArmed(): boolean {
    return this.deadlineTick !== NEVER
  }

  /** Fires once, never before `delayMs` and at most two ticks after it, unless re-armed or disarmed first. */
  arm(delayMs: number): void {
    this.#wheel.wake()
    const deadlineTick = this.#wheel.currentTick + Math.ceil(delayMs / TICK_MS) + 1
    this.deadlineTick = deadlineTick
    if (this.slotTick === NEVER || deadlineTick < this.slotTick) this.#wheel.place(this)
  }

  /** Disarms the timer lazily. It stays in its slot until the wheel reaches it. */
  disarm(): void {
    this.deadlineTick = NEVER
  }

  /** Disarms the timer and removes it from the wheel, so that its owner can be garbage collected. */
  release(): void {
    this.deadlineTick = NEVER
    this.#wheel.unlist(this)
  }

  fire(): void {
    this.deadlineTick = NEVER
    this.#onTimeout()
  }
}

/** One coarse wheel for all timeouts of a server: no system timer per request, and none at all while nothing is armed. */
export class TimerWheel {
  readonly #clock: Clock
  readonly #slots: (WheelTimer | null)[] = new Array<WheelTimer | null>(SLOT_COUNT).fill(null)
  /** The time of tick 0, adjusted for the periods in which the wheel was stopped. */
  #startedAtMs = 0
  /** Stops the interval timer. Undefined while the wheel is idle. */
  #rest: (() => void) | undefined
  #isStopped = false
  #listedCount = 0
  currentTick = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Timers in the wheel, lazily disarmed ones included. */
  get size(): number {
    return this.#listedCount
  }

  /**
   * Returns the milliseconds since the wheel was at `tick`, rounded up to whole ticks. The result is valid only while
   * some timer is armed, because an idle wheel stops ticking.
   */
  msSince(tick: number): number {
    return (this.currentTick - tick + 1) * TICK_MS
  }

  /** Stops the wheel permanently. */
  stop(): void {
    this.#isStopped = true
    this.#rest?.()
    this.#rest = undefined
  }

  /** Starts ticking unless the wheel is already running. */
  wake(): void {
    if (this.#rest !== undefined || this.#isStopped) return
    // All slots are empty, so the ticks that were missed while idle can be skipped.
    this.#startedAtMs = this.#clock.nowMs() - this.currentTick * TICK_MS
    this.#rest = this.#clock.every(TICK_MS, () => this.advance())
  }

  /**
   * Fires all expired timers. After a long pause of the process, each slot is visited once, not once per missed tick.
   */
  advance(): void {
    const nowTick = Math.floor((this.#clock.nowMs() - this.#startedAtMs) / TICK_MS)
    const first = Math.max(this.currentTick + 1, nowTick - SLOT_COUNT + 1)
    this.currentTick = Math.max(nowTick, this.currentTick)
    for (let tick = first; tick <= nowTick; tick++) this.#visit(tick & (SLOT_COUNT - 1), nowTick)
    if (this.#listedCount > 0) return
    this.#rest?.()
    this.#rest = undefined
  }

  /** Inserts a timer into the slot of its deadline. */
  place(timer: WheelTimer): void {
    this.unlist(timer)
    const slot = timer.deadlineTick & (SLOT_COUNT - 1)
    timer.slotTick = timer.deadlineTick
    timer.next = this.#slots[slot] ?? null
    if (timer.next !== null) timer.next.previous = timer
    this.#slots[slot] = timer
    this.#listedCount += 1
  }

  /** Takes a timer out of its slot, if it is in one. */
  unlist(timer: WheelTimer): void {
    if (timer.slotTick === NEVER) return
    if (timer.previous !== null) timer.previous.next = timer.next
    else this.#slots[timer.slotTick & (SLOT_COUNT - 1)] = timer.next
    if (timer.next !== null) timer.next.previous = timer.previous
    timer.next = null
    timer.previous = null
    timer.slotTick = NEVER
    this.#listedCount -= 1
  }

  #visit(slot: number, nowTick: number): void {
    // Collect the expired timers first, because a callback may arm or release any timer in this slot.
    const due: WheelTimer[] = []
    let timer = this.#slots[slot] ?? null
    while (timer !== null) {
      const next: WheelTimer | null = timer.next
      if (timer.deadlineTick === NEVER) this.unlist(timer)
      else if (timer.deadlineTick <= nowTick) due.push(timer)
      else if (timer.deadlineTick !== timer.slotTick) this.place(timer)
      timer = next
    }
    for (const candidate of due) {
      if (candidate.deadlineTick === NEVER || candidate.deadlineTick > nowTick) continue
      this.unlist(candidate)
      candidate.fire()
    }
  }
}

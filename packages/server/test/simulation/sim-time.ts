import { setImmediate } from 'node:timers'
import { type Clock, EventQueue } from '@waiter/base'
import type { SimHost } from './sim-host.ts'

/** Turns within one millisecond; more means an endless loop. */
const TURNS_MAX = 20_000
const TURNS_PER_ROUND = 32

/** Virtual time: events in order, and after each turn all promises that can be settled. */
export class SimTime {
  readonly #queue = new EventQueue()
  #nowMs = 0
  events = 0
  /** The process that runs the current event and the promises that follow it. Undefined for the simulation's own. */
  current: SimProcess | undefined
  /** Gets every event, so that two runs can be compared. */
  #witness: ((what: string) => void) | undefined
  /** Called after each moment in which anything happened. */
  onMoment: () => void = () => undefined

  /** Since the world began. */
  get nowMs(): number {
    return this.#nowMs
  }

  tellOf(witness: (what: string) => void): void {
    this.#witness = witness
  }

  /** @param what is rendered only if it is needed */
  note(what: () => readonly unknown[]): void {
    this.#witness?.(JSON.stringify([this.#nowMs, ...what()]))
  }

  after(delayMs: number, run: () => void): void {
    this.#queue.push(this.#nowMs + Math.max(0, Math.ceil(delayMs)), run)
  }

  async runUntil(endMs: number, isDone: () => boolean = () => false): Promise<void> {
    // The queue has no peek: a mark says where to stop.
    let isOver = false
    this.#queue.push(Math.max(endMs, this.#nowMs), () => {
      isOver = true
    })
    let turns = 0
    await repeatInTurns(() => {
      const event = isOver ? undefined : this.#queue.pop()
      if (event === undefined) return false
      if (event.atMs > this.#nowMs) {
        turns = 0
        this.onMoment()
        if (isDone()) {
          this.#queue.push(event.atMs, event.run)
          return false
        }
        this.#nowMs = event.atMs
      }
      this.events += 1
      this.note(() => [])
      if (++turns > TURNS_MAX) throw new Error('time does not pass: somebody goes in circles')
      this.current = undefined
      event.run()
      return true
    })
  }
}

/**
 * Calls `step` until it returns false. Node settles all promises between two immediates, in an order that depends on
 * nothing but what was done. Many immediates wait at once, because each round of the event loop costs system calls.
 */
function repeatInTurns(step: () => boolean): Promise<void> {
  return new Promise((resolve, reject) => {
    let isRunning = true
    const turn = (): void => {
      if (!isRunning) return
      isRunning = false
      try {
        isRunning = step()
        if (isRunning) setImmediate(turn)
        else resolve()
      } catch (error) {
        reject(error)
      }
    }
    turn()
    for (let count = 1; count < TURNS_PER_ROUND; count++) setImmediate(turn)
  })
}

/** A simulated process. Its tasks wait while it is paused, and are dropped when it ends. */
export class SimProcess {
  readonly name: string
  readonly host: string
  readonly #time: SimTime
  isAlive = true
  #pausedUntilMs = 0
  /** Since when it runs without a pause. */
  calmSinceMs = 0
  readonly #backlog: (() => void)[] = []
  readonly clock: Clock

  constructor(time: SimTime, name: string, host: SimHost) {
    this.#time = time
    this.name = name
    this.host = host.name
    const startedAtMs = host.wallMs() - host.nowMs()
    this.clock = {
      nowMs: () => startedAtMs + host.nowMs(),
      wallMs: () => host.wallMs(),
      schedule: (delayMs, task) => {
        let isCancelled = false
        host.after(delayMs, () => {
          if (isCancelled) return
          this.run(() => {
            if (!isCancelled) task()
          })
        })
        return () => {
          isCancelled = true
        }
      },
      soon: task => time.after(0, () => this.run(task)),
    }
    if (host.leftAsleepMs > 0) this.pause(host.leftAsleepMs)
  }

  get isPaused(): boolean {
    return this.#time.nowMs < this.#pausedUntilMs
  }

  run(task: () => void): void {
    if (!this.isAlive) return
    if (this.isPaused || this.#backlog.length > 0) this.#backlog.push(task)
    else this.#perform(task)
  }

  #perform(task: () => void): void {
    this.#time.current = this
    task()
  }

  delay(ms: number): Promise<void> {
    return new Promise(resolve => this.clock.schedule(ms, resolve))
  }

  pause(ms: number): void {
    const untilMs = this.#time.nowMs + ms
    if (!this.isAlive || untilMs <= this.#pausedUntilMs) return
    this.#pausedUntilMs = untilMs
    this.calmSinceMs = untilMs
    this.#time.after(ms, () => this.#resume())
  }

  end(): void {
    this.isAlive = false
    this.#backlog.length = 0
  }

  #resume(): void {
    if (!this.isAlive || this.isPaused) return
    const task = this.#backlog.shift()
    if (task === undefined) return
    this.#perform(task)
    this.#time.after(0, () => this.#resume())
  }
}

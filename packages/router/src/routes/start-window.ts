import { MS_PER_SECOND } from '@waiter/base'
import { SlowStart } from '@waiter/scaling'
import type { RequestWindow } from '@waiter/slots'
import type { RouteTable } from './route-table.ts'

/** Limits the requests of a cold start at this router to what its `SlowStart` allows (rule G6 of `packages/slots`). */
export class StartWindow implements RequestWindow {
  readonly #start: SlowStart
  readonly #table: RouteTable
  /** True from the first request that gets a slot. From then on, no order changes the window. */
  hasBegun = false
  #isOver = false
  #seconds = Number.NEGATIVE_INFINITY

  constructor(first: number, table: RouteTable) {
    this.#start = new SlowStart(first)
    this.#table = table
  }

  roomAt(nowMs: number): number {
    if (this.#isOver) return Number.POSITIVE_INFINITY
    return Math.floor(this.#start.limitAt(this.#advance(nowMs))) - this.#table.unanswered
  }

  end(): void {
    this.#isOver = true
  }

  noteSend(nowMs: number): void {
    this.hasBegun = true
    this.#start.noteSend(this.#advance(nowMs))
  }

  noteAnswer(route: string, seconds: number, nowMs: number): void {
    this.#start.noteAnswer(route, seconds, this.#advance(nowMs))
  }

  /** Returns the latest time of any call, in seconds. An earlier one would shrink the window. */
  #advance(nowMs: number): number {
    this.#seconds = Math.max(this.#seconds, nowMs / MS_PER_SECOND)
    return this.#seconds
  }
}

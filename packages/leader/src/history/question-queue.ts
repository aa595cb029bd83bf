import { type Clock, type Millis, orderByShare, WaiterError } from '@waiter/base'

/** The limit on questions that wait or run. */
export const HISTORY_QUESTIONS_MAX = 64
/** The part of the leader's time that questions get in the long run. */
const SHARE = 0.2
/** Questions may use their share of this much future time, so that a few in a row need not wait. */
const ADVANCE_MS = 2_000
/** The longest rest after an answer. A router waits five seconds for the next one. */
const REST_MS_MAX = 3_000

interface Question {
  readonly user: string
  readonly size: number
  answer(): Promise<void>
  refuse(error: Error): void
}

/**
 * Answers one question about the history at a time, so that only one takes memory and a write waits for at most one.
 * The queue rests between answers, because any user may ask and the leader has other work. Users take turns, and
 * the smallest question of each goes first, so that large ones cannot lock dashboards out.
 */
export class QuestionQueue {
  readonly #clock: Clock
  /** The waiting questions of each user, smallest first. The user whose last turn is longest ago comes first. */
  readonly #waiting = new Map<string, Question[]>()
  #isBusy = false
  /** The answers so far have used their share of the time until this moment. */
  #usedUntilMs: Millis = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * @param size an estimate of the work, in any unit
   * @throws WaiterError (503) if too many questions wait, and this is the largest of the user who has the most
   */
  add<Answer>(user: string, size: number, work: () => Promise<Answer>): Promise<Answer> {
    return new Promise((resolve, refuse) => {
      const own = this.#waiting.get(user) ?? []
      const place = own.findLastIndex(other => other.size <= size) + 1
      own.splice(place, 0, { user, size, answer: () => work().then(resolve, refuse), refuse })
      this.#waiting.set(user, own)
      this.#refuseSurplus()
      if (!this.#isBusy) void this.#answerAll()
    })
  }

  #refuseSurplus(): void {
    const surplus = orderByShare([...this.#waiting.values()].flat(), ({ user }) => user)[HISTORY_QUESTIONS_MAX - 1]
    if (surplus === undefined) return
    const own = this.#waiting.get(surplus.user)!
    own.pop()
    if (own.length === 0) this.#waiting.delete(surplus.user)
    surplus.refuse(createTooMany())
  }

  #takeNext(): Question | undefined {
    for (const [user, own] of this.#waiting) {
      this.#waiting.delete(user)
      if (own.length > 1) this.#waiting.set(user, own)
      return own.shift()
    }
    return undefined
  }

  async #answerAll(): Promise<void> {
    this.#isBusy = true
    while (this.#waiting.size > 0) {
      const restMs = this.#usedUntilMs - ADVANCE_MS - this.#clock.nowMs()
      if (restMs > 0) await new Promise<void>(resolve => this.#clock.schedule(restMs, resolve))
      const startMs = this.#clock.nowMs()
      await this.#takeNext()?.answer()
      const endMs = this.#clock.nowMs()
      const usedUntilMs = Math.max(this.#usedUntilMs, startMs) + (endMs - startMs) / SHARE
      this.#usedUntilMs = Math.min(usedUntilMs, endMs + ADVANCE_MS + REST_MS_MAX)
    }
    this.#isBusy = false
  }
}

function createTooMany(): WaiterError {
  return new WaiterError('The leader has too many questions about the statistics. Try again shortly.', {
    code: 'WTR_CONTROL_UNREACHABLE',
    status: 503,
    retryable: true,
  })
}

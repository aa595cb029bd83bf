import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { type Source, TurnLimit } from '../src/rpc/turn-limit.ts'

/** Delivers its messages until it is paused. */
class Crowd implements Source {
  readonly received: number[] = []
  readonly #limit: TurnLimit
  #waiting: number[] = []
  #isPaused = false

  constructor(limit = new TurnLimit(2)) {
    this.#limit = limit
  }

  bring(count: number): void {
    this.#waiting = Array.from({ length: count }, (_, index) => index)
    this.resume()
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    while (!this.#isPaused && this.#waiting.length > 0) {
      this.#limit.count(this)
      this.received.push(this.#waiting.shift() as number)
    }
  }
}

t.test('reads a few messages of a burst in each turn, and more in later turns', async t => {
  const crowd = new Crowd()
  for (const title of ['the first crowd', 'the next one begins anew']) {
    crowd.received.length = 0
    crowd.bring(16)
    const perTurn = [crowd.received.length]
    while (crowd.received.length < 16 && perTurn.length < 100) {
      const before = crowd.received.length
      await nextTurn()
      perTurn.push(crowd.received.length - before)
    }
    t.strictSame(perTurn, [2, 2, 2, 2, 3, 3, 2], title)
    t.strictSame(crowd.received, [...crowd.received.keys()], 'in order, and all of them')
    await nextTurn()
  }
})

t.test('the limit grows faster when many sources deliver at once', async t => {
  const limit = new TurnLimit(2)
  const crowds = Array.from({ length: 40 }, () => new Crowd(limit))
  for (const crowd of crowds) crowd.bring(30)
  for (const received of [2, 14, 30]) {
    t.strictSame(new Set(crowds.map(crowd => crowd.received.length)), new Set([received]))
    await nextTurn()
  }
})

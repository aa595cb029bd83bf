import { STICKY } from './operator.ts'
import type { TokenWorld } from './token-world.ts'

const OPEN_MAX = 12
/** The mean gaps between requests. A token gets no requests for about a third of the time. */
const GAPS_MS = [undefined, undefined, 1_500, 1_500, 400, 80]
const MOOD_MS_MAX = 8_000
/** The number of sessions that are in use at a time, and the interval at which one is replaced. */
const SESSIONS = 8
const SESSION_EVERY_MS = 4_000

/** Sends the requests for one token: idle times, steady traffic and bursts. One request in thirty takes seconds. */
export class Clients {
  readonly #world: TokenWorld
  readonly #token: string
  #isOver = false

  constructor(world: TokenWorld, token: string) {
    this.#world = world
    this.#token = token
  }

  start(): void {
    if (this.#isOver) return
    const { time, random } = this.#world
    const gapMs = this.#world.pick(GAPS_MS)
    const lastsMs = 500 + random.below(MOOD_MS_MAX)
    if (gapMs !== undefined) this.#arrive(gapMs, time.nowMs + lastsMs)
    time.after(lastsMs, () => this.start())
  }

  stop(): void {
    this.#isOver = true
  }

  send(tookMs: number): void {
    const token = this.#token
    const router = this.#world.pick(this.#world.readyRouters())
    const { time, random } = this.#world
    const session =
      token === STICKY ? `s${Math.floor(time.nowMs / SESSION_EVERY_MS) + random.below(SESSIONS)}` : undefined
    router?.send({ method: 'GET', path: '/', token, tookMs, session }, this.#world.checks.requested(token, router))
  }

  #arrive(gapMs: number, endMs: number): void {
    const { time, random, checks } = this.#world
    time.after(1 + random.below(2 * gapMs), () => {
      if (this.#isOver || time.nowMs >= endMs) return
      if (checks.openRequests(this.#token) < OPEN_MAX)
        this.send(5 + random.below(this.#world.happens(33) ? 8_000 : 200))
      this.#arrive(gapMs, endMs)
    })
  }
}

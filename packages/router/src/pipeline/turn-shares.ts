import type { Clock } from '@waiter/base'

/** While it has neighbours, a service begins at most about this many requests in one turn of the event loop. */
export const REQUESTS_PER_TURN = 32
/**
 * Beginning postponed requests may take this long in each turn, because a request costs far more until V8 has
 * compiled the code. Their writes and responses take several times as long again. If other work makes the turns long, they get
 * a part of each turn instead, so that it cannot starve them.
 */
const BACKLOG_TIME = { leastMs: 0.1, partOfTurn: 1 / 32 }
/** A service has the router to itself once no other has had a request for this long. */
const ALONE_MS = 60_000

interface Share {
  begun: number
  readonly postponed: (() => void)[]
}

/**
 * Shares the event loop among services. A request takes several turns, so a service whose hundreds of clients fill each
 * turn would slow down all others. Its further requests begin in later turns instead. A refusal would not help, because
 * it costs as much as forwarding. The postponed requests count towards the service's share of connections and memory,
 * which limits their number.
 */
export class TurnShares {
  readonly #clock: Pick<Clock, 'soon' | 'nowMs'>
  /** The services of the current turn, while it is watched. */
  readonly #shares = new Map<object, Share>()
  #lastService: object | undefined
  #hasNeighboursUntilMs = Number.NEGATIVE_INFINITY
  /** Watching a turn costs a callback, so only the turn of every 32nd request is watched, and those with a backlog. */
  #unwatched = 0
  #isWatching = false
  #watchedSinceMs = 0

  constructor(clock: Pick<Clock, 'soon' | 'nowMs'>) {
    this.#clock = clock
  }

  /** Counts a new request. Returns false if it must be postponed. */
  admits(service: object, request: { readonly arrivedAtMs: number }): boolean {
    if (service !== this.#lastService) {
      if (this.#lastService !== undefined) this.#hasNeighboursUntilMs = request.arrivedAtMs + ALONE_MS
      this.#lastService = service
    }
    if (!this.#isWatching) {
      const hasNeighbours = request.arrivedAtMs < this.#hasNeighboursUntilMs
      if (hasNeighbours && ++this.#unwatched >= REQUESTS_PER_TURN) this.#watch()
      return true
    }
    const share = this.#shares.get(service)
    if (share === undefined) this.#shares.set(service, { begun: 1, postponed: [] })
    return share === undefined || (share.postponed.length === 0 && share.begun++ < REQUESTS_PER_TURN)
  }

  /** Calls `begin` in a later turn, after the earlier ones of this service. Call it when `admits` has returned false. */
  postpone(service: object, begin: () => void): void {
    this.#shares.get(service)!.postponed.push(begin)
  }

  #watch(): void {
    this.#isWatching = true
    this.#unwatched = 0
    this.#watchedSinceMs = this.#clock.nowMs()
    this.#clock.soon(this.#endTurn.bind(this))
  }

  #endTurn(): void {
    this.#isWatching = false
    for (const [service, { postponed }] of this.#shares) if (postponed.length === 0) this.#shares.delete(service)
    if (this.#shares.size === 0) return
    const turnMs = this.#clock.nowMs() - this.#watchedSinceMs
    const eachMs = Math.max(BACKLOG_TIME.leastMs, turnMs * BACKLOG_TIME.partOfTurn) / this.#shares.size
    this.#watch()
    for (const share of [...this.#shares.values()]) this.#beginPostponed(share, this.#clock.nowMs() + eachMs)
  }

  #beginPostponed(share: Share, untilMs: number): void {
    share.begun = 0
    do {
      share.begun += 1
      share.postponed.shift()!()
    } while (share.postponed.length > 0 && share.begun < REQUESTS_PER_TURN && this.#clock.nowMs() < untilMs)
  }
}

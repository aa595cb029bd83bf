import type { Clock } from '@waiter/base'
import type { LoopTimes } from '@waiter/base/node'
import { LoopRests, REST_MS } from './loop-rests.ts'

/** While it has neighbours, a service begins at most about this many requests in one turn of the event loop. */
export const REQUESTS_PER_TURN = 32
/**
 * Until V8 has compiled the code, a few requests fill a turn. So a service that has begun this many, and most of those in
 * a turn of this length, has had its share too.
 */
export const SLOW_TURN: Readonly<Record<'requests' | 'ms', number>> = { requests: 4, ms: 1 }
/**
 * Beginning postponed requests may take this long in each turn, because a request costs far more until V8 has
 * compiled the code. Their writes and responses take several times as long again. If other work makes the turns long, they get
 * a part of each turn instead, so that it cannot starve them.
 */
const BACKLOG_TIME = { leastMs: 0.1, partOfTurn: 1 / 32 }
/** A service has the router to itself once no other has had a request for this long. */
const ALONE_MS = 60_000
/** The loop rests only for the sake of a service that has had a request within this time, and no backlog. */
const QUIET_SERVICE_MS = 1_000
/**
 * Rests must not cost a request. So they end once one has been postponed for `waitMsMax`, and a backlog gets its part of the
 * time after `inRowMsMax` at the latest.
 */
export const RESTS: Readonly<Record<'waitMsMax' | 'inRowMsMax', number>> = { waitMsMax: 500, inRowMsMax: 8 }

interface Share {
  begun: number
  readonly postponed: { readonly sinceMs: number; begin(): void }[]
}

/**
 * Shares the event loop among services. A request takes several turns, so a service whose hundreds of clients fill each
 * turn would slow down all others. Its further requests begin in later turns instead. A refusal would not help, because
 * it costs as much as forwarding. The postponed requests count towards the service's share of connections and memory,
 * which limits their number.
 */
export class TurnShares {
  readonly #clock: Pick<Clock, 'soon' | 'schedule' | 'nowMs'>
  readonly #readTimes: () => LoopTimes
  readonly #rests = new LoopRests()
  /** The services of the current turn, while it is watched. */
  readonly #shares = new Map<object, Share>()
  #lastService: object | undefined
  #hasNeighboursUntilMs = Number.NEGATIVE_INFINITY
  /** Watching a turn costs a callback, so only the turn of every fourth request is watched, and those with a backlog. */
  #unwatched = 0
  #isWatching = false
  #watchedSinceMs = 0
  /** When each service has last had a backlog. */
  readonly #backlogAtMs = new WeakMap<object, number>()
  #quietServiceAtMs = Number.NEGATIVE_INFINITY
  /** The requests that have begun since the watch began. */
  readonly #begun = { atOnce: 0, postponed: 0 }

  constructor(clock: Pick<Clock, 'soon' | 'schedule' | 'nowMs'>, readTimes: () => LoopTimes) {
    this.#clock = clock
    this.#readTimes = readTimes
  }

  /** Counts a new request. Returns false if it must be postponed. */
  admits(service: object, request: { readonly arrivedAtMs: number }): boolean {
    if (service !== this.#lastService) {
      if (this.#lastService !== undefined) this.#hasNeighboursUntilMs = request.arrivedAtMs + ALONE_MS
      this.#lastService = service
    }
    if (!this.#isWatching) {
      const hasNeighbours = request.arrivedAtMs < this.#hasNeighboursUntilMs
      if (hasNeighbours && ++this.#unwatched >= SLOW_TURN.requests) this.#watch()
      return true
    }
    const share = this.#shares.get(service) ?? this.#addShare(service, request.arrivedAtMs)
    if (share.postponed.length > 0 || this.#hasHadShare(share, request.arrivedAtMs)) return false
    share.begun += 1
    this.#begun.atOnce += 1
    return true
  }

  #hasHadShare({ begun }: Share, nowMs: number): boolean {
    if (begun < SLOW_TURN.requests) return false
    const isMost = 2 * begun > this.#begun.atOnce + this.#begun.postponed
    return begun >= REQUESTS_PER_TURN || (isMost && nowMs - this.#watchedSinceMs >= SLOW_TURN.ms)
  }

  #addShare(service: object, nowMs: number): Share {
    const backlogAtMs = this.#backlogAtMs.get(service) ?? Number.NEGATIVE_INFINITY
    if (nowMs - backlogAtMs >= QUIET_SERVICE_MS) this.#quietServiceAtMs = nowMs
    return this.#shares.getOrInsert(service, { begun: 0, postponed: [] })
  }

  /** Calls `begin` in a later turn, after the earlier ones of this service. Call it when `admits` has returned false. */
  postpone(service: object, begin: () => void): void {
    this.#shares.get(service)!.postponed.push({ sinceMs: this.#clock.nowMs(), begin })
  }

  #watch(): void {
    this.#isWatching = true
    this.#unwatched = 0
    this.#begun.atOnce = 0
    this.#begun.postponed = 0
    this.#watchedSinceMs = this.#clock.nowMs()
    this.#clock.soon(this.#endTurn.bind(this))
  }

  #endTurn(): void {
    const nowMs = this.#clock.nowMs()
    let oldestMs = nowMs
    for (const [service, { postponed }] of this.#shares) {
      if (postponed[0] === undefined) this.#shares.delete(service)
      else {
        this.#backlogAtMs.set(service, nowMs)
        oldestMs = Math.min(oldestMs, postponed[0].sinceMs)
      }
    }
    this.#isWatching = this.#shares.size > 0
    if (!this.#isWatching) return
    const turnMs = nowMs - this.#watchedSinceMs
    const mayRest = nowMs - this.#quietServiceAtMs < QUIET_SERVICE_MS && nowMs - oldestMs < RESTS.waitMsMax
    if (mayRest && this.#isRestDue() && turnMs < RESTS.inRowMsMax)
      this.#clock.schedule(REST_MS, this.#endTurn.bind(this))
    else this.#beginBacklogs(turnMs)
  }

  #isRestDue(): boolean {
    const { atOnce, postponed } = this.#begun
    return this.#rests.isDue(this.#readTimes(), postponed / Math.max(1, atOnce + postponed))
  }

  #beginBacklogs(turnMs: number): void {
    const eachMs = Math.max(BACKLOG_TIME.leastMs, turnMs * BACKLOG_TIME.partOfTurn) / this.#shares.size
    this.#watch()
    for (const share of [...this.#shares.values()]) this.#beginPostponed(share, this.#clock.nowMs() + eachMs)
  }

  #beginPostponed(share: Share, untilMs: number): void {
    share.begun = 0
    do {
      share.begun += 1
      this.#begun.postponed += 1
      share.postponed.shift()!.begin()
    } while (share.postponed.length > 0 && share.begun < REQUESTS_PER_TURN && this.#clock.nowMs() < untilMs)
  }
}

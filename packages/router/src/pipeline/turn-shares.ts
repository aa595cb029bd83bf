import type { Clock } from '@waiter/base'
import type { LoopTimes } from '@waiter/base/node'
import { LoopRests, REST_MS, type Service } from './loop-rests.ts'

/** While it has neighbours, a service begins at most about this many requests in one turn of the event loop. */
export const REQUESTS_PER_TURN = 32
/**
 * Until V8 has compiled the code, a few requests fill a turn. So once a turn has lasted `ms`, the service that has begun most
 * of its requests may begin only `requests` in it. So may an HTTP/2 connection that is read on after a pause.
 */
export const SLOW_TURN: Readonly<Record<'requests' | 'ms', number>> = { requests: 4, ms: 1 }
/**
 * Beginning postponed requests may take this long in each turn, because a request costs far more until V8 has
 * compiled the code. Their writes and responses take several times as long again. If other work makes the turns long, they get
 * a part of each turn instead, so that it cannot starve them.
 */
const BACKLOG_TIME = { leastMs: 0.1, partOfTurn: 1 / 32 }
/** A turn with rests lasts at most this long, so that backlogs get their part even if other work never lets the loop sleep. */
const RESTING_TURN_MS_MAX = 8
/** A service has the router to itself once no other has had a request for this long. */
const ALONE_MS = 60_000
/**
 * Requests that wait or hang survive the young generation, so a collection of a full one pauses the router for about 15 ms.
 * Collections are hurried in a burst, which is each time that a service with a backlog has this many more of them.
 */
export const BURST_STEP = 32

/** `TurnShares` uses these functions to read the event loop's times and to pace the garbage collector. */
interface ProcessTools {
  readTimes(): LoopTimes
  hurryYoungCollections(): void
}

interface Postponed {
  readonly sinceMs: number
  begin(): void
}

interface Share {
  begun: number
  readonly postponed: Postponed[]
}

/**
 * Shares the event loop among services. A request takes several turns, so a service whose hundreds of clients fill each
 * turn would slow down all others. Its further requests begin in later turns instead. A refusal would not help, because
 * it costs as much as forwarding. The postponed requests count towards the service's share of connections and memory,
 * which limits their number.
 */
export class TurnShares {
  readonly #clock: Pick<Clock, 'soon' | 'schedule' | 'nowMs'>
  readonly #rests: LoopRests
  readonly #hurryCollections: () => void
  /** The services of the current turn, while it is watched. */
  readonly #shares = new Map<Service, Share>()
  #lastService: Service | undefined
  #lastAtMs = 0
  /** The service that had a request before that one, and when. The turns before a flood are seldom watched. */
  #otherService: Service | undefined
  #otherAtMs = 0
  #hasNeighboursUntilMs = Number.NEGATIVE_INFINITY
  /** Watching a turn costs a callback, so only the turn of every fourth request is watched, and those with a backlog. */
  #unwatched = 0
  #isWatching = false
  #watchedSinceMs = 0
  /** The requests that have begun since the watch began. */
  readonly #begun = { atOnce: 0, late: 0 }
  /** The request that is beginning late. Those behind it on its HTTP/2 connection are read now, but have waited with it. */
  #beginning: Postponed | undefined
  /** The number of each service's requests from which its next step counts. */
  readonly #marks = new WeakMap<Service, number>()

  constructor(clock: Pick<Clock, 'soon' | 'schedule' | 'nowMs'>, tools: ProcessTools) {
    this.#clock = clock
    this.#rests = new LoopRests(tools.readTimes)
    this.#hurryCollections = tools.hurryYoungCollections
  }

  /** Counts a new request. Returns false if it must be postponed. */
  admits(service: Service, request: { readonly arrivedAtMs: number }): boolean {
    if (service !== this.#lastService) {
      if (this.#lastService !== undefined) this.#hasNeighboursUntilMs = request.arrivedAtMs + ALONE_MS
      this.#otherService = this.#lastService
      this.#otherAtMs = this.#lastAtMs
      this.#lastService = service
    }
    this.#lastAtMs = request.arrivedAtMs
    if (!this.#isWatching) {
      const hasNeighbours = request.arrivedAtMs < this.#hasNeighboursUntilMs
      if (hasNeighbours && ++this.#unwatched >= SLOW_TURN.requests) this.#watch()
      return true
    }
    const share = this.#shares.getOrInsertComputed(service, createShare)
    if (share.postponed.length > 0 || this.#hasHadShare(share, request.arrivedAtMs)) return false
    share.begun += 1
    if (this.#beginning === undefined) this.#begun.atOnce += 1
    else this.#begun.late += 1
    return true
  }

  #hasHadShare({ begun }: Share, nowMs: number): boolean {
    if (begun < SLOW_TURN.requests) return false
    const hasMost = this.#beginning !== undefined || (this.#begun.late === 0 && 2 * begun > this.#begun.atOnce)
    return begun >= REQUESTS_PER_TURN || (hasMost && nowMs - this.#watchedSinceMs >= SLOW_TURN.ms)
  }

  /** Calls `begin` in a later turn, after the earlier ones of this service. Call it when `admits` has returned false. */
  postpone(service: Service, begin: () => void): void {
    this.#shares.get(service)!.postponed.push({ sinceMs: this.#beginning?.sinceMs ?? this.#clock.nowMs(), begin })
  }

  #watch(): void {
    this.#isWatching = true
    this.#unwatched = 0
    this.#begun.atOnce = 0
    this.#begun.late = 0
    this.#watchedSinceMs = this.#clock.nowMs()
    this.#clock.soon(this.#endTurn.bind(this))
  }

  #endTurn(): void {
    const nowMs = this.#clock.nowMs()
    for (const [service, { postponed }] of this.#shares) {
      const [first] = postponed
      if (first === undefined) {
        this.#shares.delete(service)
        this.#rests.noteServed(service, nowMs)
      } else {
        this.#rests.noteBacklog(service, nowMs - first.sinceMs, nowMs)
        this.#noteGrowth(service)
      }
    }
    this.#isWatching = this.#shares.size > 0
    if (!this.#isWatching) return
    if (this.#otherService !== undefined) this.#rests.noteServed(this.#otherService, this.#otherAtMs)
    const turnMs = nowMs - this.#watchedSinceMs
    const { atOnce, late } = this.#begun
    if (this.#rests.isDue(nowMs, late / Math.max(1, atOnce + late)) && turnMs < RESTING_TURN_MS_MAX)
      this.#clock.schedule(REST_MS, this.#endTurn.bind(this))
    else this.#beginBacklogs(turnMs)
  }

  /** The mark falls only if the requests become far fewer, so that the ups and downs of steady load are no burst. */
  #noteGrowth(service: Service): void {
    const { outstanding } = service.counts
    const mark = Math.min(this.#marks.get(service) ?? 0, 2 * (outstanding + BURST_STEP))
    const isBurst = outstanding >= mark + BURST_STEP
    this.#marks.set(service, isBurst ? outstanding : mark)
    if (isBurst) this.#hurryCollections()
  }

  #beginBacklogs(turnMs: number): void {
    const eachMs = Math.max(BACKLOG_TIME.leastMs, turnMs * BACKLOG_TIME.partOfTurn) / this.#shares.size
    this.#watch()
    try {
      for (const share of [...this.#shares.values()]) this.#beginPostponed(share, this.#clock.nowMs() + eachMs)
    } finally {
      this.#beginning = undefined
    }
  }

  #beginPostponed(share: Share, untilMs: number): void {
    share.begun = 0
    do {
      share.begun += 1
      this.#begun.late += 1
      this.#beginning = share.postponed.shift()!
      this.#beginning.begin()
    } while (share.postponed.length > 0 && share.begun < REQUESTS_PER_TURN && this.#clock.nowMs() < untilMs)
  }
}

function createShare(): Share {
  return { begun: 0, postponed: [] }
}

import type { InstanceId } from '@waiter/base'
import { createRouteNews, type RouteNews, type RouteOrders, type RouteRow, type WorkRow } from '@waiter/protocol'
import { LATENCY_OFFSET_SECONDS, SlowStart } from '@waiter/scaling'

export const NO_WORK: WorkRow = {
  pending: 0,
  answers: 0,
  answerMs: 0,
  lagMs: 0,
  left: 0,
  dropped: 0,
}

/** A request of a route. */
export interface Visit {
  readonly route: string
  readonly arrivedAtMs: number
  slot?: { readonly instanceId: InstanceId; readonly atMs: number }
}

/** The requests of one service that a model router sorts into routes, and their figures. */
export class ModelRoutes {
  /** The oldest come first. */
  readonly waiting: Visit[] = []
  readonly running: Visit[] = []
  readonly #nowMs: () => number
  readonly #news = new Map<string, RouteNews>()
  readonly #work = { ...NO_WORK }
  #atMs = 0
  #slowStart: SlowStart | undefined

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  get work(): WorkRow {
    this.#advance()
    return { ...this.#work, pending: this.running.length }
  }

  arrive(route: string): void {
    this.waiting.push({ route, arrivedAtMs: this.#nowMs() })
    this.#newsOf(route).arrivals += 1
  }

  /** Gives a slot to a request that the orders allow. Returns false if there is none. */
  grant(instanceId: InstanceId, orders: RouteOrders | undefined, isNewestFirst: boolean): boolean {
    const now = this.#nowMs() / 1_000
    this.#slowStart = orders?.slowStart ? (this.#slowStart ?? new SlowStart(orders.slowStart)) : undefined
    if (this.#slowStart !== undefined && this.running.length + 1 > this.#slowStart.limitAt(now)) return false
    const isLimited = ({ route }: Visit): boolean => orders?.limitedRoutes.includes(route) === true
    const isFull = orders !== undefined && this.running.filter(isLimited).length >= orders.inFlight
    const mayGo = (visit: Visit): boolean => !(isFull && isLimited(visit))
    const visit = isNewestFirst ? this.waiting.findLast(mayGo) : this.waiting.find(mayGo)
    if (visit === undefined) return false
    this.#advance()
    this.waiting.splice(this.waiting.indexOf(visit), 1)
    this.running.push(visit)
    visit.slot = { instanceId, atMs: this.#nowMs() }
    this.#newsOf(visit.route).sends += 1
    this.#slowStart?.noteSend(now)
    return true
  }

  /** Ends a request with an answer, or because its client has left. */
  end(visit: Visit, isAnswered: boolean): void {
    this.#advance()
    const [list, news, work] = [visit.slot ? this.running : this.waiting, this.#newsOf(visit.route), this.#work]
    list.splice(list.indexOf(visit), 1)
    const ms = this.#nowMs() - (visit.slot?.atMs ?? this.#nowMs())
    if (!isAnswered) {
      const isDropped = ms >= 500
      news[isDropped ? 'dropped' : 'left'] += 1
      work.left += 1
      work.dropped += Number(isDropped)
      return
    }
    this.#slowStart?.noteAnswer(visit.route, ms / 1_000, this.#nowMs() / 1_000)
    news.answers += 1
    news.logSeconds += Math.log(ms / 1_000 + LATENCY_OFFSET_SECONDS)
    news.quickestSeconds = Math.min(news.quickestSeconds, ms / 1_000)
    news.quickestOtherSeconds = news.quickestSeconds
    work.answers += 1
    work.answerMs += ms
  }

  /** Returns the routes that have requests, or news since the last call. */
  take(): RouteRow[] {
    this.#advance()
    for (const { route } of this.waiting) this.#newsOf(route)
    const rows = [...this.#news].map(([route, news]) => {
      const count = (visits: Visit[]): number => visits.filter(visit => visit.route === route).length
      return { route, inFlight: count(this.running), streams: 0, waiting: count(this.waiting), ...news }
    })
    this.#news.clear()
    for (const { route } of this.running) this.#newsOf(route)
    return rows
  }

  #advance(): void {
    const ms = this.#nowMs() - this.#atMs
    if (ms === 0) return
    this.#atMs += ms
    for (const { route } of this.running) this.#newsOf(route).inFlightSeconds += ms / 1_000
  }

  #newsOf(route: string): RouteNews {
    if (!this.#news.has(route)) this.#news.set(route, createRouteNews())
    return this.#news.get(route)!
  }
}

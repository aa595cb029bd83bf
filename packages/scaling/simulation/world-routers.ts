/**
 * All routers of one simulated service, as its clients and its leader see them. The slots are one pool, because real
 * routers lend them to each other. Everything else goes through the leader, and takes time.
 */
import { createPrng, type Prng } from '@waiter/base'
import type { RouteLimit } from '../src/learner/observation.ts'
import { sumOf } from '../src/learner/sums.ts'
import { type Passage, Timeline } from '../src/workers/timeline.ts'
import type { Fleet } from './fleet.ts'
import type { Instance, Machine } from './machine.ts'
import { RouteCounter } from './route-counter.ts'
import { RouterLink } from './router-link.ts'
import type { Visit } from './visit.ts'
import type { Door } from './visitors.ts'
import type { Ticket } from './waiting-line.ts'
import { NO_ORDERS, type Orders, type RateCounts, type Report, type RouterSetup, WorldRouter } from './world-router.ts'

/** The reports that have arrived since the last decision, together with the last known state of each router. */
export interface Overview extends Omit<Report, 'atInstances' | 'timings'> {
  readonly passages: readonly Passage[]
  /** The most requests that one instance has, and that instance. */
  readonly fullest: number
  readonly fullestInstance: Instance<Ticket> | undefined
}

export class WorldRouters implements Door {
  now = 0
  readonly #machine: Machine<Ticket>
  readonly #fleet: Fleet | undefined
  readonly #prng: Prng
  readonly #routers: readonly WorldRouter[]
  /** The routers that run, and those of which the leader believes that. */
  #alive: readonly RouterLink[]
  #attached: readonly RouterLink[]
  /** The index in `#alive` of the router that got the last slot. */
  #turn = 0
  readonly #sums: RouteCounter[] = []
  #timeline = new Timeline()
  #orders = NO_ORDERS
  /** A new leader assigns no further slots until the routers that it misses are dead. */
  #missedUntil = 0
  /** When all routers that are lost so far count as dead. */
  #deadAt = 0

  constructor(machine: Machine<Ticket>, setup: RouterSetup, fleet: Fleet | undefined, seed: number) {
    const rates: RateCounts = new Map()
    this.#machine = machine
    this.#fleet = fleet
    this.#prng = createPrng(seed)
    this.#routers = Array.from({ length: fleet?.routers ?? 1 }, (_, id) => new WorldRouter(machine, setup, id, rates))
    this.#alive = this.#routers.map(router => new RouterLink(router))
    this.#attached = this.#alive
  }

  /** Each attempt goes to any router that runs, as behind a load balancer. */
  arrive(visit: Visit): Ticket {
    const alive = this.#alive
    return alive[alive.length === 1 ? 0 : this.#prng.below(alive.length)]!.router.arrive(visit)
  }

  leave(ticket: Ticket): void {
    this.routerOf(ticket).leave(ticket)
  }

  routerOf({ routerId }: Ticket): WorldRouter {
    return this.#routers[routerId]!
  }

  /** Delivers the orders that are due. Then the routers take free slots in turn. */
  assign(): void {
    const alive = this.#alive
    for (const { router, orders } of alive)
      for (let due = orders.receive(this.now); due !== undefined; due = orders.receive(this.now)) {
        router.obey(due)
        // One of many routers may have too few requests to feel any pressure of its own.
        if (due.routeLimit !== undefined) router.press()
      }
    if (alive.length === 1) {
      alive[0]!.router.assign()
      return
    }
    // A whole round without a send ends where it began, so nobody loses a turn.
    for (let idle = 0; idle < alive.length;) {
      this.#turn = (this.#turn + 1) % alive.length
      idle = alive[this.#turn]!.router.assign(1) > 0 ? 0 : idle + 1
    }
  }

  /** Counts a step of this length that ends at `now`. */
  pass(seconds: number, now: number): void {
    this.now = now
    for (const { router } of this.#alive) {
      router.count(seconds)
      router.now = now
    }
  }

  /** Lets each router report, and returns what the leader knows now. */
  collect(): Overview {
    for (const { router, reports } of this.#alive) reports.send(router.report(), this.#drawArrival())
    if (this.#attached.length > this.#alive.length) {
      for (const { router, deadAt } of this.#attached) if (this.now >= deadAt) this.#timeline.drop(String(router.id))
      this.#attached = this.#attached.filter(({ deadAt }) => this.now < deadAt)
    }
    const traffic = { requestSeconds: 0, arrivals: 0, answers: 0 }
    const news = { left: 0, dropped: 0, answers: 0, answerSeconds: 0 }
    for (const link of this.#attached)
      for (let report = link.reports.receive(this.now); report !== undefined; report = link.reports.receive(this.now)) {
        link.last = report
        const routerId = String(link.router.id)
        if (report.timings !== undefined) this.#timeline.add(routerId, report.timings, this.now)
        else if (report.inFlight + report.traffic.answers > 0)
          this.#timeline.addGap(routerId, report.inFlight > 0, this.now)
        traffic.requestSeconds += report.traffic.requestSeconds
        traffic.arrivals += report.traffic.arrivals
        traffic.answers += report.traffic.answers
        news.left += report.news.left
        news.dropped += report.news.dropped
        news.answers += report.news.answers
        news.answerSeconds += report.news.answerSeconds
        for (const work of report.routes) this.#counterOf(work.route).add(work)
      }
    return this.#survey(traffic, news)
  }

  /** Sends each router the orders, with its own part of the limit on routes and of the slow start. */
  order(wanted: Orders): void {
    const before = this.#orders
    const orders =
      this.now < this.#missedUntil
        ? {
            ...wanted,
            slots: Math.min(wanted.slots, before.slots),
            slotsEach: Math.min(wanted.slotsEach, before.slotsEach),
          }
        : wanted
    this.#orders = orders
    const fleet = this.#fleet
    if (fleet === undefined) {
      this.#routers[0]!.obey(orders)
      return
    }
    const { routeLimit, slowStart } = orders
    const isNewStart = slowStart !== before.slowStart
    if (isNewStart) this.#splitSlowStart(fleet, slowStart)
    this.#deal(fleet, routeLimit)
    for (const link of this.#alive) {
      // A real router gets this order before its first slot. Here, the slots need no message.
      const isAtOnce = isNewStart && slowStart !== undefined
      if (isAtOnce) link.orders.clear()
      const own = {
        ...orders,
        routeLimit: routeLimit && { ...routeLimit, inFlight: link.permits },
        slowStart: link.slowStart,
      }
      link.orders.send(own, isAtOnce ? this.now : this.#drawArrival())
    }
  }

  /** The leader goes on with the last report of the lost router, and deals it permits, until it notices. */
  loseRouter(noticeSeconds: number): void {
    const link = this.#alive.at(-1)!
    this.#alive = this.#alive.slice(0, -1)
    link.deadAt = this.now + noticeSeconds
    this.#deadAt = Math.max(this.#deadAt, link.deadAt)
    link.router.fail()
  }

  /** A new leader knows no permits, and never hears of a lost router. */
  loseLeader(): void {
    this.#attached = this.#alive
    this.#timeline = new Timeline()
    this.#missedUntil = this.#deadAt
    for (const link of this.#alive) link.forgetPermits()
  }

  #survey(traffic: Report['traffic'], news: Report['news']): Overview {
    let inFlight = 0
    let waiting = 0
    let streams = 0
    for (const sum of this.#sums) sum.inFlight = sum.waiting = sum.streams = 0
    for (const { last } of this.#attached) {
      if (last === undefined) continue
      inFlight += last.inFlight
      waiting += last.waiting
      streams += last.streams
      for (const work of last.routes) this.#counterOf(work.route).addOpen(work)
    }
    let fullest = 0
    let fullestInstance: Instance<Ticket> | undefined
    for (const instance of this.#machine.instances) {
      let count = 0
      for (const { last } of this.#attached) count += last?.atInstances.get(instance) ?? 0
      if (count <= fullest) continue
      fullest = count
      fullestInstance = instance
    }
    const routes = this.#sums.map(sum => sum.take())
    const passages = this.#timeline.take(this.now)
    return { traffic, news, routes, passages, inFlight, waiting, streams, fullest, fullestInstance }
  }

  #deal({ dealPermits, splitLimit }: Fleet, limit: RouteLimit | undefined): void {
    const [links, nowMs] = [this.#attached, this.now * 1_000]
    if (limit === undefined) {
      for (const link of links) link.grant(0, nowMs)
      return
    }
    const holders = links.map(link => ({
      ...link.demandOn(limit.routes),
      permits: link.permits,
      raisedAtMs: link.raisedAtMs,
    }))
    const demands = holders.map(({ inFlight, waiting }) => inFlight + waiting)
    const inAll = sumOf(demands, demand => demand)
    const parts = limit.isExact
      ? dealPermits(limit.inFlight, holders, nowMs)
      : demands.map(demand => splitLimit(limit.inFlight, demand, inAll, links.length))
    for (const [index, link] of links.entries()) link.grant(parts[index]!, nowMs)
  }

  #splitSlowStart({ splitLimit }: Fleet, first: number | undefined): void {
    const links = this.#attached
    const demandOf = ({ last }: RouterLink): number => (last === undefined ? 0 : last.inFlight + last.waiting)
    const inAll = sumOf(links, demandOf)
    for (const link of links)
      link.slowStart = first === undefined ? undefined : splitLimit(first, demandOf(link), inAll, links.length)
  }

  #drawArrival(): number {
    return this.#fleet === undefined ? this.now : this.now + this.#fleet.delaySeconds * this.#prng.next()
  }

  #counterOf(route: string): RouteCounter {
    for (const sum of this.#sums) if (sum.route === route) return sum
    this.#sums.push(new RouteCounter(route))
    return this.#sums.at(-1)!
  }
}

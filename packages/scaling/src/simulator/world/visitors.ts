/** The clients of one route: when they arrive, give up and try again, and what they got. */
import type { Prng } from '@waiter/base'
import { drawLogNormal } from '../workload.ts'
import { drawArrivalTimes } from './arrivals.ts'
import { ownSecondsOf, type Route, type Scenario } from './scenario.ts'
import type { Visit } from './visit.ts'

/** A client that sends one request after the other pauses this long after an error. */
const PAUSE_SECONDS = 0.5
const NEVER = Number.POSITIVE_INFINITY

/** When a client first asked, and how long it then waited for a good answer. That is infinite if none came. */
export interface Result {
  readonly route: string
  readonly at: number
  readonly seconds: number
}

/** Where clients send their requests. */
export interface Door {
  arrive(visit: Visit): void
  leave(visit: Visit): void
}

interface Client {
  readonly firstAt: number
  readonly size: number
  retriesLeft: number
}

interface Deadline {
  readonly at: number
  readonly visit: Visit
  readonly client: Client
}

export class Visitors {
  readonly #results: Result[] = []
  /** The clients that still wait. */
  readonly #open = new Set<Client>()
  readonly #scenario: Scenario
  readonly #route: Route
  readonly #prng: Prng
  readonly #door: Door
  readonly #endSeconds: number
  readonly #arrivals: number[]
  #arrived = 0
  /** The attempts in the order in which their clients give up. */
  readonly #deadlines: Deadline[] = []
  #expired = 0
  #now = 0

  constructor(scenario: Scenario, route: Route, prng: Prng, door: Door) {
    this.#scenario = scenario
    this.#route = route
    this.#prng = prng
    this.#door = door
    const seconds = scenario.load.reduce((sum, period) => sum + period.seconds, 0)
    this.#endSeconds = Math.min(seconds, route.toSeconds ?? NEVER)
    this.#arrivals = drawArrivalTimes(route, scenario.load, prng)
  }

  get open(): number {
    return this.#open.size
  }

  /** Returns the results. Clients that still wait have got no answer. */
  close(): Result[] {
    for (const client of this.#open) this.#finish(client, false)
    return this.#results
  }

  /** Lets the clients leave that give up by now, and then sends the new attempts. */
  advance(now: number): void {
    this.#now = now
    while ((this.#deadlines[this.#expired]?.at ?? NEVER) <= now) {
      const { visit, client } = this.#deadlines[this.#expired++]!
      if (!visit.isAwaited) continue
      this.#door.leave(visit)
      if (client.retriesLeft-- > 0) this.#send(client)
      else this.#finish(client, false)
    }
    for (; (this.#arrivals[this.#arrived] ?? NEVER) <= now; this.#arrived++) {
      const size = drawLogNormal(this.#prng, 1, this.#route.spread ?? 0)
      const client = { firstAt: now, size, retriesLeft: this.#scenario.retries ?? 0 }
      this.#open.add(client)
      this.#send(client)
    }
  }

  #send(client: Client): void {
    const [route, { size }, { routes, patienceSeconds }] = [this.#route, client, this.#scenario]
    const isFailing = route.failingShare !== undefined && this.#prng.next() < route.failingShare
    const onAnswer = (isGood: boolean): void => this.#finish(client, isGood && !isFailing)
    const visit: Visit = { route, size, isFailing, sentAt: this.#now, isAwaited: true, onAnswer }
    const at = this.#now + (route.patienceSeconds ?? patienceSeconds) + (routes ? ownSecondsOf(route, size) : 0)
    const deadlines = this.#deadlines
    let index = deadlines.length
    while (index > this.#expired && deadlines[index - 1]!.at > at) index -= 1
    if (at < NEVER) deadlines.splice(index, 0, { at, visit, client })
    this.#door.arrive(visit)
  }

  #finish(client: Client, isGood: boolean): void {
    const at = client.firstAt
    this.#open.delete(client)
    this.#results.push({ route: this.#route.name, at, seconds: isGood ? this.#now - at : NEVER })
    const { form, waitSeconds = 0 } = this.#route
    const nextAt = this.#now + (isGood ? (form === 'stream' ? client.size * waitSeconds : 0) : PAUSE_SECONDS)
    if (this.#route.clients === undefined || nextAt >= this.#endSeconds) return
    let index = this.#arrivals.length
    while (index > this.#arrived && this.#arrivals[index - 1]! > nextAt) index -= 1
    this.#arrivals.splice(index, 0, nextAt)
  }
}

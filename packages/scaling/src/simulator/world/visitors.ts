/** The clients of a scenario: when they arrive, give up and try again, and what they got. */
import type { Prng } from '@waiter/base'
import { drawLogNormal } from '../workload.ts'
import type { Scenario } from './scenario.ts'

/** One attempt of a client. */
export interface Visit {
  /** When the client sent its first attempt, and this one. */
  readonly firstAt: number
  readonly sentAt: number
  readonly size: number
  readonly retriesLeft: number
  state: 'waiting' | 'pending' | 'ended'
}

export class Visitors {
  /** When each client first asked, and how long it then waited for a good answer. That is infinite if none came. */
  readonly results: { readonly at: number; readonly seconds: number }[] = []
  readonly #scenario: Scenario
  readonly #prng: Prng
  readonly #arrivals: number[] = []
  #arrived = 0
  /** All attempts in their order, which is also the order in which clients give up. */
  readonly #visits: Visit[] = []
  #oldest = 0

  constructor(scenario: Scenario, prng: Prng) {
    this.#scenario = scenario
    this.#prng = prng
    let from = 0
    for (const { seconds, rate, burst = 0 } of scenario.load) {
      for (let count = 0; count < burst; count++) this.#arrivals.push(from)
      const gap = (): number => -Math.log(1 - prng.next()) / rate
      for (let offset = gap(); offset < seconds; offset += gap()) this.#arrivals.push(from + offset)
      from += seconds
    }
  }

  get isDone(): boolean {
    return this.results.length === this.#arrivals.length
  }

  /** Reports the clients that give up by now, and then the new attempts. */
  advance(now: number, onLeave: (visit: Visit) => void, onArrive: (visit: Visit) => void): void {
    const { patienceSeconds, retries = 0, application } = this.#scenario
    const send = (firstAt: number, size: number, retriesLeft: number): void => {
      const visit: Visit = { firstAt, sentAt: now, size, retriesLeft, state: 'waiting' }
      this.#visits.push(visit)
      onArrive(visit)
    }
    while ((this.#visits[this.#oldest]?.sentAt ?? now) <= now - patienceSeconds) {
      const visit = this.#visits[this.#oldest++]!
      if (visit.state === 'ended') continue
      onLeave(visit)
      visit.state = 'ended'
      if (visit.retriesLeft > 0) send(visit.firstAt, visit.size, visit.retriesLeft - 1)
      else this.results.push({ at: visit.firstAt, seconds: Number.POSITIVE_INFINITY })
    }
    for (; (this.#arrivals[this.#arrived] ?? Number.NaN) <= now; this.#arrived++)
      send(now, drawLogNormal(this.#prng, 1, application.spread ?? 0), retries)
  }

  /** Gives a client an answer or an error. */
  respond(visit: Visit, isGood: boolean, now: number): void {
    visit.state = 'ended'
    this.results.push({ at: visit.firstAt, seconds: isGood ? now - visit.firstAt : Number.POSITIVE_INFINITY })
  }
}

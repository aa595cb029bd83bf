/** The requests that wait in the simulated router, and the order in which they get a slot. */
import type { RouteCounter } from '../route-counter.ts'
import type { Route } from './scenario.ts'
import type { Visit } from './visit.ts'

/** A request in the router. It is `waiting`, has a slot, or is `over`. */
export interface Ticket {
  readonly visit: Visit
  readonly flow: Flow
  /** Undefined unless the service was under pressure when the request arrived. */
  readonly counter: RouteCounter | undefined
  state: 'waiting' | 'sent' | 'over'
  grantedAt: number
  /** The requests that its instance already had. */
  crowd: number
  /** True once a stream has sent its first event. */
  hasBody: boolean
}

/** The requests of one route of the scenario, in their order. Requests that have stopped waiting are skipped. */
export class Flow {
  readonly route: Route
  /** The counts of all routes with this path. */
  readonly counter: RouteCounter
  inFlight = 0
  readonly #tickets: Ticket[] = []
  #head = 0

  constructor(route: Route, counter: RouteCounter) {
    this.route = route
    this.counter = counter
  }

  push(ticket: Ticket): void {
    this.#tickets.push(ticket)
  }

  next(isNewestFirst: boolean): Ticket | undefined {
    const tickets = this.#tickets
    while (this.#head < tickets.length && tickets[this.#head]!.state !== 'waiting') this.#head += 1
    if (this.#head === tickets.length) return undefined
    while (tickets.at(-1)!.state !== 'waiting') tickets.pop()
    return isNewestFirst ? tickets.at(-1) : tickets[this.#head]
  }
}

export interface Order {
  /** With `auto-tune`, the path and then the client with the fewest requests in flight go first. */
  readonly takesTurns: boolean
  readonly isNewestFirst: boolean
  /** The paths with requests from before this time count as one, because those have waited for the first instance. */
  readonly coldUntil: number
}

export function chooseNext(
  flows: readonly Flow[],
  { takesTurns, isNewestFirst, coldUntil }: Order,
): Ticket | undefined {
  const isCold = (flow: Flow): boolean => (flow.next(false)?.visit.sentAt ?? Number.POSITIVE_INFINITY) <= coldUntil
  const cold =
    takesTurns && coldUntil >= 0 && !isNewestFirst && flows.some(isCold)
      ? [...new Set(flows.filter(isCold).map(flow => flow.counter))]
      : []
  const ofPath = ({ flow: { counter } }: Ticket): number =>
    cold.includes(counter) ? cold.reduce((sum, one) => sum + one.inFlight, 0) : counter.inFlight
  const ofClient = ({ flow }: Ticket): number => (flow.route.isOneClient ? flow.inFlight + 0.5 : 0)
  const byTurn = (a: Ticket, b: Ticket): number => (takesTurns ? ofPath(a) - ofPath(b) || ofClient(a) - ofClient(b) : 0)
  const byAge = (a: Ticket, b: Ticket): number => (a.visit.sentAt - b.visit.sentAt) * (isNewestFirst ? -1 : 1)
  let best: Ticket | undefined
  for (const flow of flows) {
    const next = flow.next(isNewestFirst)
    if (next !== undefined && (best === undefined || (byTurn(next, best) || byAge(next, best)) < 0)) best = next
  }
  return best
}

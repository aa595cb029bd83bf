import type { ClientLine } from './client-line.ts'

const NO_LINES: readonly ClientLine[] = []

/** What the requests of one route have of a service at this router. */
export class RouteShare {
  /** A hash of the route's name, by which routers recognise it. */
  readonly key: number
  inFlight = 0
  /** The requests in flight that got their slot as patient requests (rule N4). */
  patient = 0
  /** The requests in the queue or at the gate. Pinned ones are left out. */
  waiting = 0
  /** Only `RouteGate` changes it. */
  isLimited = false

  constructor(key: number) {
    this.key = key
  }
}

/** What the requests of one client on one route have of a service at this router. */
export class ClientShare {
  readonly route: RouteShare
  inFlight = 0
  waiting = 0
  /** The client's places in queues. It has several only if it waits with several tokens or priorities. */
  lines: readonly ClientLine[] = NO_LINES

  constructor(route: RouteShare) {
    this.route = route
  }

  /** A hash of the route's and the client's names, by which routers recognise the pair. 0 means that it has no name. */
  get key(): number {
    return 0
  }

  /** Counts a request that gets a slot (1), or whose work has ended (-1). Count the end before the slot is released. */
  addInFlight(change: 1 | -1, isPatient = false): void {
    if (isPatient) this.route.patient += change
    this.inFlight += change
    this.route.inFlight += change
    for (const line of this.lines) line.owner.reorder(line)
  }
}

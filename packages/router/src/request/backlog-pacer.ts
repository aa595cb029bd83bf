import type { Clock } from '@waiter/base'

/** In one turn of the event loop, a service forwards as many requests as have just arrived, and this many more. */
export const BACKLOG_PER_TURN = 16

interface Service {
  readonly counts: { readonly total: number }
}

interface Backlog {
  forwarded: number
  /** The requests that had arrived when this turn began. */
  total: number
  /** Each of these requests has a slot, so the service's slots limit their number. */
  readonly postponed: (() => void)[]
}

/**
 * Spreads the requests that leave a service's queue over the turns of the event loop. After a cold start, hundreds get
 * a slot at once. In a single turn, each would open a backend connection, while other services and new clients waited.
 * An idle router begins the next turn at once, so it loses no time.
 */
export class BacklogPacer {
  readonly #clock: Pick<Clock, 'soon'>
  readonly #backlogs = new Map<Service, Backlog>()
  #isScheduled = false

  constructor(clock: Pick<Clock, 'soon'>) {
    this.#clock = clock
  }

  /** Returns true if a new request would overtake earlier ones, unless it is added too. */
  isPostponing(service: Service): boolean {
    return this.#isScheduled && Boolean(this.#backlogs.get(service)?.postponed.length)
  }

  /** Calls `forward` now if the service has not used up this turn, and otherwise in a later turn. The order stays. */
  add(service: Service, forward: () => void): void {
    const backlog = this.#backlogs.get(service) ?? { forwarded: 0, total: service.counts.total, postponed: [] }
    this.#backlogs.set(service, backlog)
    this.#schedule()
    if (backlog.forwarded++ < BACKLOG_PER_TURN && backlog.postponed.length === 0) forward()
    else backlog.postponed.push(forward)
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#clock.soon(() => this.#beginTurn())
  }

  #beginTurn(): void {
    this.#isScheduled = false
    const due: (() => void)[] = []
    for (const [service, backlog] of this.#backlogs) {
      const next = backlog.postponed.splice(0, BACKLOG_PER_TURN + service.counts.total - backlog.total)
      backlog.total = service.counts.total
      if (next.length === 0) this.#backlogs.delete(service)
      backlog.forwarded = next.length
      due.push(...next)
    }
    if (due.length > 0) this.#schedule()
    for (const forward of due) forward()
  }
}

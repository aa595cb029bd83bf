import { QueueFlow } from './queue-flow.ts'
import type { QueuedRequest } from './queued-request.ts'
import type { TurnOrder } from './turn-order.ts'

/**
 * The limit on separate flows (fair-queuing groups, one per token) per priority. All further flows share a single one.
 */
const FLOWS_MAX = 256
const SHARED_FLOW = 0xffffffff

/**
 * The requests of one priority, grouped by flow. Each round serves every flow once, starting with the flow whose next
 * request has waited longest. A flow that empties and refills within a round waits for the next round (rule Q8).
 */
export class QueueLane {
  readonly priority: number
  /** The flows with waiting requests. */
  readonly flows: QueueFlow[] = []
  readonly #byKey: Map<number, QueueFlow> = new Map()
  #round = 0

  constructor(priority: number) {
    this.priority = priority
  }

  /** Returns the flow for a key. The caller must then insert a request and call `settle`. */
  flowOf(key: number): QueueFlow {
    const known = this.#byKey.get(key)
    if (known !== undefined) {
      known.round = Math.max(known.round, this.#round)
      return known
    }
    if (this.#byKey.size >= FLOWS_MAX) this.#forgetIdle()
    if (this.#byKey.size >= FLOWS_MAX && key !== SHARED_FLOW) return this.flowOf(SHARED_FLOW)
    const flow = new QueueFlow(key, this.#round)
    this.#byKey.set(key, flow)
    return flow
  }

  /** Returns the number of local requests that wait in a flow. */
  ownCount(key: number): number {
    return this.#byKey.get(key)?.own.length ?? 0
  }

  /** Adds the flow to the list of non-empty flows, or removes it, after its requests have changed. */
  settle(flow: QueueFlow): void {
    if (flow.isEmpty === flow.position < 0) return
    if (!flow.isEmpty) {
      flow.position = this.flows.length
      this.flows.push(flow)
      return
    }
    const last = this.flows.pop()!
    if (last !== flow) {
      this.flows[flow.position] = last
      last.position = flow.position
    }
    flow.position = -1
  }

  /** Returns the request that is served next. @param isOwn skips the requests of other routers */
  next(isOwn: boolean, order: TurnOrder): QueuedRequest | undefined {
    let best: QueuedRequest | undefined
    for (const flow of this.flows) {
      const request = flow.next(isOwn, order)
      if (request === undefined) continue
      if (best === undefined || isBefore(flow.round, request, best.link.flow!.round, best)) best = request
    }
    return best
  }

  /** Ends the flow's turn in this round, after one of its requests was served. */
  charge(flow: QueueFlow): void {
    this.#round = Math.max(this.#round, flow.round)
    flow.round += 1
  }

  /**
   * Appends local requests to `list` in the order in which they would be served, until it has `countMax` entries.
   * Without an order, each flow lists its oldest request first.
   */
  listOwn(list: QueuedRequest[], countMax: number, order: TurnOrder | undefined): void {
    const cursors = this.flows.map(flow => ({ requests: flow.listOwn(countMax, order), at: 0, round: flow.round }))
    while (list.length < countMax) {
      let best: (typeof cursors)[number] | undefined
      for (const cursor of cursors) {
        const request = cursor.requests[cursor.at]
        if (request === undefined) continue
        if (best === undefined || isBefore(cursor.round, request, best.round, best.requests[best.at]!)) best = cursor
      }
      if (best === undefined) return
      list.push(best.requests[best.at++]!)
      best.round += 1
    }
  }

  /**
   * Drops the empty per-token queues (flows) that may already be served again in this round-robin round, because a
   * newly created flow would behave the same.
   */
  #forgetIdle(): void {
    for (const [key, flow] of this.#byKey) if (flow.position < 0 && flow.round <= this.#round) this.#byKey.delete(key)
  }
}

function isBefore(aRound: number, a: QueuedRequest, bRound: number, b: QueuedRequest): boolean {
  if (aRound !== bRound) return aRound < bRound
  return a.link.sinceMs - b.link.sinceMs < 0 || (a.link.sinceMs === b.link.sinceMs && a.link.ticket < b.link.ticket)
}

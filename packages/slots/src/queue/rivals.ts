// Decides between the sorted requests of several routers (rule N6).
import type { QueuedRequest } from './queued-request.ts'
import type { RequestList } from './request-list.ts'
import { compareCrowds, type Standing, standingOf } from './standing.ts'
import { PASSED_OVER_MS, type TurnOrder } from './turn-order.ts'

/**
 * A request at this router is served first unless one at another router has waited at least this much longer, because
 * using a slot locally saves the two messages that lend and return it. This also bounds how far a request can be
 * overtaken.
 */
export const AGE_SLACK_MS = 20

interface Rival {
  readonly request: QueuedRequest
  readonly standing: Standing | undefined
}

/**
 * Lists the requests that compete for a turn. A client whose requests on a route wait at several routers competes only
 * with the one that a single queue would serve first. Otherwise the routers would take turns, whatever their backlogs.
 * A patient request (rule N4) competes by itself, because the client's newer ones at other routers would starve it.
 *
 * @param own the next requests of this router, in their order
 */
export function listRivals(own: readonly QueuedRequest[], foreign: RequestList, order: TurnOrder): readonly Rival[] {
  const { isNewestFirst } = order
  const byClient = new Map<number | QueuedRequest, Rival>()
  const clientOf = ({ link }: QueuedRequest, standing: Standing | undefined): number | undefined =>
    order.isPatient(order.nowMs - link.sinceMs) ? undefined : standing?.client
  let request = isNewestFirst ? foreign.tail : foreign.head
  for (; request !== undefined; request = isNewestFirst ? request.link.previous : request.link.next) {
    const { standing } = request.link
    const key = clientOf(request, standing) || request
    if (!byClient.has(key)) byClient.set(key, { request, standing })
  }
  for (const [at, request] of own.entries()) {
    const standing = standingOf(request, own.slice(0, at), order)
    const key = clientOf(request, standing) || own[0]!
    const other = byClient.get(key)?.request
    if (other === undefined || (other.link.isForeign && !isForeignFirst(other, request, isNewestFirst)))
      byClient.set(key, { request, standing })
  }
  return [...byClient.values()]
}

export function findOverdue(rivals: readonly Rival[], nowMs: number): QueuedRequest | undefined {
  let overdue: QueuedRequest | undefined
  let sinceMs = Number.POSITIVE_INFINITY
  for (const { request, standing } of rivals) {
    const otherMs = standing?.turnSinceMs ?? request.link.sinceMs
    if (otherMs > sinceMs || (otherMs === sinceMs && request.link.isForeign)) continue
    overdue = request
    sinceMs = otherMs
  }
  return nowMs - sinceMs >= PASSED_OVER_MS ? overdue : undefined
}

/** Lets the sorted requests of all routers compete for a turn that one of them has by its age (rule N6). */
export function findLightest(byAge: QueuedRequest, rivals: readonly Rival[], isNewestFirst: boolean): QueuedRequest {
  let { request: best, standing } = rivals.find(({ request }) => request === byAge) ?? rivals[0]!
  if (standing === undefined) return best
  for (const { request, standing: rival } of rivals) {
    if (rival === undefined) continue
    const slackMs = AGE_SLACK_MS * (Number(request.link.isForeign) - Number(best.link.isForeign))
    const byTurn = isNewestFirst ? 0 : rival.turnSinceMs + slackMs - standing.turnSinceMs
    if ((compareCrowds(rival, standing) || byTurn) >= 0) continue
    best = request
    standing = rival
  }
  return best
}

export function isForeignFirst(foreign: QueuedRequest, own: QueuedRequest, isNewestFirst: boolean): boolean {
  // Here a slack would starve the others, because a busy router always has a request that is nearly new.
  if (isNewestFirst) return foreign.link.sinceMs > own.link.sinceMs
  return foreign.link.sinceMs + AGE_SLACK_MS < own.link.sinceMs
}

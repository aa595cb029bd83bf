import type { QueuedRequest } from './queued-request.ts'

/** What a lender must know of a request to compare it with those of other routers (rule N6). */
export interface Standing {
  /** The key of its `RouteShare`. */
  readonly route: number
  /** The key of its `ClientShare`. */
  readonly client: number
  /** The requests that its route has in flight at its router, with those that are served there before it. */
  readonly routeCrowd: number
  /** Twice that number for its client. With the newest first, a client that has had a turn gets one more. */
  readonly clientCrowd: number
  /** When its client last had a turn, or began to wait. */
  readonly turnSinceMs: number
}

/**
 * Returns the standing of one of this router's requests, or undefined if it takes no turns.
 *
 * @param ahead the requests that this router serves before it
 */
export function standingOf(
  { link: { line } }: QueuedRequest,
  ahead: readonly QueuedRequest[],
  { isNewestFirst, nowMs }: { readonly isNewestFirst: boolean; readonly nowMs: number },
): Standing | undefined {
  if (line === undefined) return undefined
  let [ofRoute, ofClient] = [0, 0]
  for (const { link } of ahead) {
    if (link.line?.owner === line.owner) ofRoute += 1
    if (link.line === line) ofClient += 1
  }
  return {
    route: line.owner.share.key,
    client: line.share.key,
    routeCrowd: line.owner.inFlight + ofRoute,
    clientCrowd: 2 * (line.inFlight + ofClient) + Number(isNewestFirst && line.turn > 0),
    turnSinceMs: ofClient > 0 ? nowMs : line.turnSinceMs,
  }
}

/** Returns a negative number if the route or the client of `a` has fewer requests in flight than that of `b`. */
export function compareCrowds(a: Standing, b: Standing): number {
  return (a.route === b.route ? 0 : a.routeCrowd - b.routeCrowd) || a.clientCrowd - b.clientCrowd
}

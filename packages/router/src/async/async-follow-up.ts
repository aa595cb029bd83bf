import { BoundedMap, type Logger } from '@waiter/base'
import type { LeaderApi } from '@waiter/protocol'
import { askRouters } from '../questions/questions.ts'
import type { AnsweredRequest, AsyncRequests } from './async-requests.ts'
import type { AsyncTicket } from './async-tickets.ts'

/** The timeout for asking other routers about an asynchronous request. Healthy routers respond within milliseconds. */
const ASK_TIMEOUT_MS = 2_000
/** The minimum interval between lookups of the router that holds the slot, however often the client polls. */
const LOOK_INTERVAL_MS = 5_000
/** Limits the cache that records, per asynchronous request, when the router that holds its slot was last looked up. */
const LOOKED_MAX = 10_000

export interface AsyncFollowUpOptions {
  readonly requests: () => Pick<AsyncRequests, 'isHeld' | 'complete' | 'adopt'>
  readonly leader: () => Pick<LeaderApi, 'askRouters'> | undefined
  readonly nowMs: () => number
  readonly log: Logger
}

/** Releases or adopts the slot of an asynchronous request, on any router, based on the responses to its client. */
export class AsyncFollowUp {
  readonly #options: AsyncFollowUpOptions
  readonly #lookedAtMs = new BoundedMap<string, number>(LOOKED_MAX)

  constructor(options: AsyncFollowUpOptions) {
    this.#options = options
  }

  /** Handles the end of an asynchronous request: the router that holds its slot releases it. */
  onOver({ requestId }: AsyncTicket): void {
    if (this.#options.requests().complete(requestId)) return
    // If this query fails, only log it: the router that holds the slot polls the instance, and so also notices that the
    // request has ended.
    this.#ask('async-complete', requestId).catch(error =>
      this.#options.log.info(
        { err: error, requestId },
        'could not notify other routers that an asynchronous request completed',
      ),
    )
  }

  /** Ensures that some router holds the slot of a still-running request, even if the original router is gone. */
  onWorking(ticket: AsyncTicket, request: Pick<AnsweredRequest, 'runtime' | 'base' | 'headers'>): void {
    const { requests, nowMs, log } = this.#options
    const { requestId } = ticket
    if (requests().isHeld(requestId)) return
    if (nowMs() < (this.#lookedAtMs.get(requestId) ?? Number.NEGATIVE_INFINITY) + LOOK_INTERVAL_MS) return
    this.#lookedAtMs.set(requestId, nowMs())
    this.#ask('async-held', requestId).then(
      isHeld => {
        if (isHeld === false) requests().adopt(ticket, request)
      },
      error => log.info({ err: error, requestId }, 'could not find which router holds an asynchronous request slot'),
    )
  }

  /** Returns true if any router responds with true, or undefined if that is unknown because some did not respond. */
  async #ask(topic: 'async-held' | 'async-complete', requestId: string): Promise<boolean | undefined> {
    const link = this.#options.leader()
    if (link === undefined) return undefined
    const { answers, silentRouterIds } = await askRouters(link, topic, { requestId }, ASK_TIMEOUT_MS)
    const all = [...answers.values()]
    if (all.includes(true)) return true
    // The result is unknown if a router is silent or does not support the query, because it may hold the slot.
    return silentRouterIds.length > 0 || all.some(answer => answer !== false) ? undefined : false
  }
}

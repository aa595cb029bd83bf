import type { InstanceId } from '@waiter/base'
import type { Slot } from '../slot.ts'
import type { ClientLine } from './client-line.ts'
import type { QueueFlow } from './queue-flow.ts'
import type { ClientShare } from './shares.ts'
import type { Standing } from './standing.ts'

/**
 * The leader's reason why no instance of the service can serve. Users see it, so it must say how to fix the problem.
 */
export interface ServiceFailure {
  /** A stable error code, such as `bad-startup-command`. */
  readonly code: string
  readonly message: string
  /** Plain data shown beside the message. */
  readonly details?: Readonly<Record<string, unknown>>
}

/** The reason why a request did not get a slot from the queue. */
export type QueueFailure =
  | { readonly kind: 'queue-timeout' }
  | { readonly kind: 'queue-full'; readonly maxQueueLength: number }
  | { readonly kind: 'service-failure'; readonly failure: ServiceFailure }

/**
 * The base class of a request that waits for a slot. The reservation machine calls exactly one of the two methods,
 * once, unless the request was cancelled or taken.
 *
 * Both are called synchronously from within a call to the machine (release, update, expire, ...). They may call the
 * machine again in any way, and must not throw.
 */
export abstract class QueuedRequest {
  /** Called with the request's slot. The slot already counts as in use, and must be released when the request ends. */
  abstract granted(slot: Slot): void
  abstract failed(failure: QueueFailure): void

  /** The only instance that may serve the request, because it has its session. This must not change in the queue. */
  pinnedTo: InstanceId | undefined = undefined

  /** Set if the request takes turns by route and client. This must not change in the queue either. */
  share: ClientShare | undefined = undefined

  #link: QueueLink | undefined

  /** Links of the queue that holds this request. Only the queue uses them, so a request that never waits has none. */
  get link(): QueueLink {
    this.#link ??= {
      queue: undefined,
      ticket: 0,
      deadlineMs: 0,
      priority: 0,
      sinceMs: 0,
      flow: undefined,
      line: undefined,
      isForeign: false,
      standing: undefined,
      previous: undefined,
      next: undefined,
    }
    return this.#link
  }

  /** True from `enqueue` until the request is granted, failed, cancelled or taken. */
  get isWaiting(): boolean {
    return this.#link?.queue !== undefined
  }
}

/** A request's position in a queue. `queue` identifies that queue, and `ticket` is unique for each enqueueing. */
export interface QueueLink {
  queue: object | undefined
  ticket: number
  deadlineMs: number
  priority: number
  /** When the request began to wait. This orders requests that wait at different routers. */
  sinceMs: number
  flow: QueueFlow | undefined
  line: ClientLine | undefined
  /** True if the request waits at another router. */
  isForeign: boolean
  /** What that router has said about the request's route and client. */
  standing: Standing | undefined
  previous: QueuedRequest | undefined
  next: QueuedRequest | undefined
}

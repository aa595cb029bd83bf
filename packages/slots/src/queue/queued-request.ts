import type { QueueFlow } from './queue-flow.ts'
import type { Slot } from '../slot.ts'

/** Why no instance of the service can serve, as the leader found out; shown to users, so it must say how to fix it. */
export interface ServiceFailure {
  /** Stable key: `bad-startup-command`. */
  readonly code: string
  readonly message: string
  /** Plain data shown beside the message. */
  readonly details?: Readonly<Record<string, unknown>>
}

/** Why a request that asked to wait got no slot. */
export type QueueFailure =
  | { readonly kind: 'queue-timeout' }
  | { readonly kind: 'queue-full'; readonly maxQueueLength: number }
  | { readonly kind: 'service-failure'; readonly failure: ServiceFailure }

/**
 * A request that waits for a slot. Extend it; the machine calls exactly one of the two methods, once, unless the request
 * was cancelled or taken.
 *
 * Both are called synchronously from within a call to the machine (release, update, expire, ...). They may call the
 * machine again in any way, and must not throw.
 */
export abstract class QueuedRequest {
  /** The slot is already counted as in use; release it when the request ends. */
  abstract granted(slot: Slot): void
  abstract failed(failure: QueueFailure): void

  /** Links of the queue that holds this request. Only the queue uses them. */
  readonly link: QueueLink = {
    queue: undefined,
    ticket: 0,
    deadlineMs: 0,
    priority: 0,
    sinceMs: 0,
    flow: undefined,
    isForeign: false,
    previous: undefined,
    next: undefined,
  }

  /** True from `enqueue` until the request was answered, cancelled or taken. */
  get isWaiting(): boolean {
    return this.link.queue !== undefined
  }
}

/** Where a request stands. `queue` is the identity of the queue that holds it; `ticket` numbers its stay there. */
export interface QueueLink {
  queue: object | undefined
  ticket: number
  deadlineMs: number
  priority: number
  /** When the request began to wait. This orders requests that wait at different routers. */
  sinceMs: number
  flow: QueueFlow | undefined
  /** True if the request waits at another router. */
  isForeign: boolean
  previous: QueuedRequest | undefined
  next: QueuedRequest | undefined
}

import type { InstanceId } from '@waiter/base'
import type { HeaderGetter } from '@waiter/proxy'
import type { QueuedRequest, Slot } from '@waiter/slots'

/** The steps that a request takes in addition if its service has `affinity`. */
export interface RequestSession {
  /** The instance that has the session. Undefined for a new session. */
  readonly instanceId: InstanceId | undefined
  /** True if the session had its instance before this request. */
  readonly isEstablished: boolean
  /** True if the request must not advance the round-robin of new sessions. */
  readonly keepsTurn: boolean
  /** Identifies a session that a header of the request names. */
  readonly key?: string | undefined
  /**
   * Called with each slot that the request gets. Returns the lines to add to the response. Returns undefined if the
   * session keeps the slot for now; it then grants it again, or releases it and fails or restarts the request.
   */
  takeSlot(request: QueuedRequest, slot: Slot): string | undefined
  /** Releases a slot that `takeSlot` has kept. Returns false if there is none. */
  dropSlot(): boolean
  /** Begins a session if the application's response shows one. Returns further lines to add to the response. */
  onResponseHead(slot: Slot, get: HeaderGetter): string
  /** Stops counting the request as a use of its instance. It may be called twice. */
  end(): void
  /** Looks for the session's instance again, if the request still waits. */
  restart(request: QueuedRequest): void
}

import type { AsyncRequests } from './async-requests.ts'
import type { KitchenOptions } from './options.ts'
import type { Visit } from './visit.ts'

/** The response of the test backend's `/kitchen-state` page. Its counts exclude the request for that page. */
export interface KitchenState {
  readonly 'async-requests': number
  readonly 'pending-http-requests': number
  readonly 'pending-ws-requests': number
  readonly 'total-http-requests': number
  readonly 'total-ws-requests': number
}

/** The test backend's state, which its HTTP handlers and WebSocket handlers share. */
export interface KitchenContext {
  readonly options: KitchenOptions
  readonly asyncRequests: AsyncRequests
  /**
   * Returns the test backend's current state.
   * @param asker the protocol of the request that asks for the state, so that this request is not counted
   */
  state(asker: 'http' | 'ws' | 'nobody'): KitchenState
  /**
   * Applies this request's status change, if any (`--enable-status-change`), and returns the default status, normally
   * 200.
   */
  defaultStatus(visit: Visit): number
  /**
   * Exits the test backend's process. A backend that runs inside the test process closes all its connections instead.
   */
  exit(code: number): void
}

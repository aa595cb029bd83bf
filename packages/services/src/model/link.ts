import type { ServiceId } from '@waiter/base'

/** One entry of a token's `links`. */
export interface Link {
  /** The environment variable that gets the URL. */
  readonly variable: string
  /** The callee's name, or the address of one of its versions, such as `api---v1`. */
  readonly target: string
  readonly callee: string
  readonly tag: string | undefined
}

/** Who calls through a link, and whom. Waiter signs this when it starts an instance or a task. */
export interface LinkClaim {
  /** The calling token. */
  readonly caller: string
  /** The owner that the token had when the calling version was defined. */
  readonly owner: string
  /** The calling version's service. */
  readonly serviceId: ServiceId
  readonly target: string
}

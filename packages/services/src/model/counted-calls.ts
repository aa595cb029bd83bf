import type { ServiceId } from '@waiter/base'

/** Calls from one service to one version of a token, as a router has counted them. */
export interface CountedCalls {
  readonly callerId: ServiceId
  /** The calling token. Only a link names it. */
  readonly caller?: string | undefined
  readonly callee: string
  /** The tag or the id, if the calls name a version. */
  readonly tag?: string | undefined
  readonly version: string
  /** The calls that have ended, and those of them that have failed. */
  readonly requests: number
  readonly errors: number
  /** The calls that have waited long, while the callee had no healthy instance, or no free one. */
  readonly starting: number
  readonly full: number
  readonly waitMsMax: number
}

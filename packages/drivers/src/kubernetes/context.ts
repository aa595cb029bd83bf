import type { Clock, Logger } from '@waiter/base'
import type { ApiClient } from './api/api-client.ts'
import type { CurrentPolicy } from './spec/current-policy.ts'
import type { Times } from './times.ts'

/** The parts of the driver share this context while this node leads. */
export interface LeaderContext {
  readonly clock: Clock
  /** Aborts when this node stops leading. */
  readonly signal: AbortSignal
  readonly log: Logger
}

/** The context of a part that calls the API server. */
export interface ApiContext extends LeaderContext {
  readonly api: ApiClient
  readonly times: Times
}

/** The context of a part that follows the access policy. */
export interface PolicyContext extends ApiContext {
  readonly policy: CurrentPolicy
  readonly platform: string
}

import type { Millis } from '@waiter/base'
import type {
  EffectiveDescription,
  QuietSender,
  ServiceDescription,
  ServicesConfig,
  TokenRecord,
} from '@waiter/services'
import type { Suggestion } from '../reports/suggestion.ts'
import type { UsageHistory } from '../reports/usage-history.ts'

export type UsageRecord = Pick<UsageHistory, 'start' | 'step-secs' | 'columns'>

export interface AdviceInput {
  readonly token: string
  readonly record: TokenRecord
  /** The parameters that the token's latest version and the overrides of its service set. */
  readonly description: ServiceDescription
  readonly effective: EffectiveDescription
  readonly config: ServicesConfig
  /** The record of that version's service. Another `mem` or `concurrency-level` is another service. */
  readonly day: UsageRecord
  readonly week: UsageRecord
  /** The week of all versions of the token. */
  readonly tokenWeek: UsageRecord
  /** The senders that the routers have noted, one entry for each router and sender. */
  readonly senders: readonly QuietSender[]
  /** The budget for standby in MiB, and since when it is known to apply. Absent if the platform has no standby. */
  readonly standby: { readonly memMb: number; readonly sinceMs: Millis } | undefined
  readonly nowMs: Millis
}

/** A suggestion before it is turned into a command: a new value for one key of the token. */
export interface Change extends Pick<Suggestion, 'kind' | 'summary' | 'evidence' | 'caution'> {
  readonly key: string
  readonly value: unknown
  /** Another place that may have to change. */
  readonly edit?: string | undefined
}

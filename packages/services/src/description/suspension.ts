import type { Millis } from '@waiter/base'

/** The stored suspension state of a service. The record of a resumed service is kept for display. */
export interface SuspensionRecord {
  readonly suspended: boolean
  readonly 'last-updated-by': string
  readonly time: Millis
}

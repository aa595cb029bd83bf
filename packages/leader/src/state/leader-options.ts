import type { Logger, Term } from '@waiter/base'
import type { LeaderClock } from '@waiter/protocol'
import type { Scheduler } from '@waiter/schedulers'
import type { ServicesConfig } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'
import type { LeaderSettings } from './leader-settings.ts'

/** A host as of one start. */
export interface HostStart {
  readonly hostId: string
  readonly startId: string
}

/** What a leader works with. */
export interface LeaderOptions {
  readonly leaderId: string
  readonly term: Term
  /** This host. Another start of it: all its routers have ended, and none needs to be waited for. */
  readonly host?: HostStart
  readonly scheduler: Scheduler
  readonly store: KeyValueStore
  /** The same for what counts only while this leader leads: what it writes there reaches no later term. Absent: `store`. */
  readonly ownStore?: Pick<KeyValueStore, 'list' | 'compareAndSet'>
  readonly services: ServicesConfig
  readonly settings: LeaderSettings
  readonly clock: LeaderClock
  readonly log: Logger
}

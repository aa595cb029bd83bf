import type { Clock, LeaderStore, Logger, Term } from '@waiter/base'
import type { HistoryHosts } from '@waiter/protocol'
import type { CallInstance, Scheduler } from '@waiter/schedulers'
import type { Entitlements, SecretSealer, ServicesConfig } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'
import type { LeaderSettings } from './leader-settings.ts'

/** Identifies one run of a host, from its start to its exit. */
export interface HostStart {
  readonly hostId: string
  readonly startId: string
}

/** The dependencies and settings of a leader. */
export interface LeaderOptions {
  readonly leaderId: string
  readonly term: Term
  /** The current run of this host. Routers of its earlier runs have exited, so the leader does not wait for them. */
  readonly host?: HostStart
  readonly scheduler: Scheduler
  /** Sends Waiter's own requests, such as busy checks, to instances. */
  readonly callInstance: CallInstance
  /**
   * Asks the control nodes which of these routers' processes have ended, and returns the answer of each. Without it, only
   * routers are asked.
   */
  readonly findEndedProcesses?: (processMarks: readonly string[]) => readonly Promise<readonly string[]>[]
  readonly store: KeyValueStore
  /**
   * A view of the store whose writes fail once this leader's Raft term has ended, so that a deposed leader cannot
   * write. Defaults to `store`.
   */
  readonly ownStore?: LeaderStore
  /** Encrypts the secrets of tokens again after the cluster secret has changed. */
  readonly secretSealer?: SecretSealer
  /** The places for the history of services. Without them the leader records nothing. */
  readonly history?: HistoryHosts | undefined
  /** Decides who may keep a task after its token has changed. By default there are no administrators. */
  readonly entitlements?: Entitlements
  readonly services: ServicesConfig
  readonly settings: LeaderSettings
  readonly clock: Clock
  readonly log: Logger
}

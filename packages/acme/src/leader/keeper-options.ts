import type { Clock, LeaderStore, Logger } from '@waiter/base'
import type { SecretSealer } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store/port'
import type { Authority } from '../client/authority.ts'
import type { NameRules } from '../decide/wanted-names.ts'
import type { Dns } from '../dns/dns.ts'

export interface KeeperOptions {
  readonly rules: NameRules
  /** The directory URL of `authority`. */
  readonly directory: string
  /** The contact address of the account. */
  readonly email?: string | undefined
  /** Changes when the section `acme` does. */
  readonly settingsRevision: string
  /** How many new names one owner may get in a week. */
  readonly namesPerOwner: number
  /** Returns true for an owner to whom that limit does not apply. */
  readonly isAdministrator: (owner: string) => boolean
  readonly store: KeyValueStore
  readonly ownStore: LeaderStore
  /** Encrypts private keys for the store. `context` binds a sealed key to its record. */
  readonly sealer: SecretSealer
  readonly authority: Authority
  readonly dns: Dns
  /** Asks every attached router whether it answers a challenge. */
  readonly askRouters: (name: string, token: string) => Promise<RouterVotes>
  readonly clock: Clock
  readonly random: () => number
  /** Aborts when this node stops leading. */
  readonly signal: AbortSignal
  readonly log: Logger
}

export interface RouterVotes {
  readonly confirmed: number
  /** The ids of the routers that did not confirm. */
  readonly missing: readonly string[]
}

import type { Millis } from '@waiter/base'
import type { BaseEntry } from './key-entry.ts'

/** The token metadata that Waiter itself sets. */
export interface TokenSystemMetadata {
  readonly cluster: string
  /**
   * True if the token is deleted. Release 0.1.0 omits the field otherwise, so its absence identifies that release (see
   * `migrations/`). Unlike a new marker field, it is accepted by all releases, is carried by backups and the token
   * syncer, and gives the same etag everywhere.
   */
  readonly deleted?: boolean
  /** The uid of the Kubernetes object that manages the token. The API neither shows nor accepts it. */
  readonly 'kubernetes-object'?: string
  readonly 'last-update-time': Millis
  readonly 'last-update-user': string
  /** The name of the cluster that created the token; never changes. */
  readonly root: string
  /**
   * The id of the token's secrets, from its first secret on. Every write keeps it until the token is deleted or changes
   * its owner. The API neither shows nor accepts it.
   */
  readonly 'secrets-id'?: string
  /**
   * Whether the owner or an administrator has agreed to `wakes`. It is absent if the history shows that they have. The API
   * neither shows nor accepts it.
   */
  readonly 'wakes-confirmed'?: boolean
}

export interface SystemEntry extends BaseEntry {
  /** The API neither shows nor accepts the key. */
  readonly isHidden?: true
}

/** The token metadata that only Waiter sets, or an administrator who copies a token. */
export const SYSTEM_ENTRIES: Readonly<Record<keyof TokenSystemMetadata | 'previous' | 'version-tags', SystemEntry>> = {
  cluster: { since: '0.1.0', about: 'The cluster to which the token belongs.' },
  deleted: { since: '0.1.0', about: 'True if the token is deleted.' },
  'kubernetes-object': {
    since: '0.3.0',
    isHidden: true,
    about: 'The uid of the Kubernetes object that manages the token.',
  },
  'last-update-time': { since: '0.1.0', about: 'The time of the latest write.' },
  'last-update-user': { since: '0.1.0', about: 'The user who made the latest write.' },
  previous: { since: '0.1.0', about: 'The token as it was before that write.' },
  root: { since: '0.1.0', about: 'The cluster that created the token.' },
  'secrets-id': {
    since: '0.3.0',
    isHidden: true,
    about: "The id of the token's secrets.",
  },
  'version-tags': {
    since: '0.6.0',
    isHidden: true,
    about: "The token's [tags](version-addresses.md#tags), with their versions.",
  },
  'wakes-confirmed': {
    since: '0.5.0',
    isHidden: true,
    mayBeIgnored: 'any',
    about: 'Whether the owner or an administrator has agreed to `wakes`.',
  },
}

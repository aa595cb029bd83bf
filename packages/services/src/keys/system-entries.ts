import type { TokenSystemMetadata } from '../tokens/token.ts'
import type { BaseEntry } from './key-entry.ts'
import { FEATURES_SINCE } from './releases.ts'

export interface SystemEntry extends BaseEntry {
  /** The API neither shows nor accepts the key. */
  readonly isHidden?: true
}

/** The token metadata that only Waiter sets, or an administrator who copies a token. */
export const SYSTEM_ENTRIES: Readonly<Record<keyof TokenSystemMetadata | 'previous', SystemEntry>> = {
  cluster: { since: '0.1.0', about: 'The cluster to which the token belongs.' },
  deleted: { since: '0.1.0', about: 'True if the token is deleted.' },
  'kubernetes-object': {
    since: FEATURES_SINCE.objects,
    isHidden: true,
    about: 'The uid of the Kubernetes object that manages the token.',
  },
  'last-update-time': { since: '0.1.0', about: 'The time of the latest write.' },
  'last-update-user': { since: '0.1.0', about: 'The user who made the latest write.' },
  previous: { since: '0.1.0', about: 'The token as it was before that write.' },
  root: { since: '0.1.0', about: 'The cluster that created the token.' },
  'secrets-id': {
    since: FEATURES_SINCE.secrets,
    isHidden: true,
    about: "The id of the token's secrets.",
  },
}

import type { Millis } from '@waiter/base'
import type { ServiceDescription } from '../description/description.ts'
import type { ValuesOf } from '../keys/key-entry.ts'
import type { METADATA_ENTRIES } from '../keys/metadata-entries.ts'

/** One rule of `cors-rules`: which origins may call which paths with which methods. Patterns match the whole text. */
export interface CorsRule {
  readonly 'origin-regex': string
  readonly 'target-path-regex'?: string
  readonly methods?: readonly string[]
}

/**
 * Whether a token gets a service of its own (`exclusive`), or shares it with tokens that have the same description
 * (`legacy`). `default` depends on the cluster's configuration.
 */
export type ServiceMapping = NonNullable<TokenUserMetadata['service-mapping']>

/** The metadata that users set on a token, besides the service parameters. Keys are wire names. */
export interface TokenUserMetadata extends Partial<ValuesOf<typeof METADATA_ENTRIES>> {}

/** The token metadata that Waiter itself sets. */
export interface TokenSystemMetadata {
  readonly cluster: string
  /**
   * True if the token is deleted. Release 0.1.0 omits the field otherwise, so its absence identifies that release (see
   * `isOfFirstRelease`). Unlike a new marker field, it is accepted by all releases, is carried by backups and the token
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
}

/**
 * A token as it is stored: flat, under wire names, keys of every nested map sorted. `previous` is the version before this
 * one and holds its own `previous`, at most `historyLengthMax` deep.
 */
export type TokenRecord = ServiceDescription &
  TokenUserMetadata &
  TokenSystemMetadata & { readonly owner: string; readonly previous?: PreviousToken }

/** A former version of a token. Any field may be missing if an administrator copied it from another cluster. */
export type PreviousToken = ServiceDescription &
  TokenUserMetadata &
  Partial<TokenSystemMetadata> & { readonly previous?: PreviousToken }

/**
 * Returns true if release 0.1.0 stored this token version, which shows in the missing `deleted` field. The token's
 * service may then depend on request headers that only that release sent by default.
 */
export function isOfFirstRelease({ deleted }: PreviousToken): boolean {
  return deleted === undefined
}

/** Returns true if release 0.1.0 created the token, regardless of later writes. After a deletion it counts as new. */
export function datesFromFirstRelease(record: PreviousToken | undefined): boolean {
  if (record === undefined || record.deleted === true) return false
  return isOfFirstRelease(record) || datesFromFirstRelease(record.previous)
}

/** Returns the previous version, ignoring the empty marker with which `truncateHistory` may end a history. */
export function previousOf({ previous }: PreviousToken): PreviousToken | undefined {
  return previous === undefined || Object.keys(previous).length === 0 ? undefined : previous
}

/** A token from which a descriptor was resolved, with the version that was read. */
export interface SourceToken {
  readonly token: string
  /** The token's etag. */
  readonly version: string
}

/**
 * An expected failure of a token operation. The message is for the user, and the details go into the error response.
 */
export interface TokenError {
  readonly status: number
  readonly message: string
  readonly details: Readonly<Record<string, unknown>>
}

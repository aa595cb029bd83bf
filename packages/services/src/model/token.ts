import type { ValuesOf } from '../keys/key-entry.ts'
import type { METADATA_ENTRIES } from '../keys/metadata-entries.ts'
import type { TokenSystemMetadata } from '../keys/system-entries.ts'
import type { ServiceDescription } from './description.ts'
import type { VersionTag, VersionTags } from './version-tag.ts'

/** The metadata that users set on a token, besides the service parameters. Keys are wire names. */
export interface TokenUserMetadata extends Partial<ValuesOf<typeof METADATA_ENTRIES>> {}

/**
 * A token as it is stored: flat, under wire names, keys of every nested map sorted. `previous` is the version before this
 * one and holds its own `previous`, at most `historyLengthMax` deep.
 */
export type TokenRecord = ServiceDescription &
  TokenUserMetadata &
  TokenSystemMetadata & {
    readonly owner: string
    readonly previous?: PreviousToken
    /** Only the latest write has the tags, and they do not count towards its etag. */
    readonly 'version-tags'?: VersionTags<PreviousToken> | undefined
  }

export type Tag = VersionTag<PreviousToken>

/** A former version of a token. Any field may be missing if an administrator copied it from another cluster. */
export type PreviousToken = ServiceDescription &
  TokenUserMetadata &
  Partial<TokenSystemMetadata> & { readonly previous?: PreviousToken }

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

/** Returns a token's writes since it was last created, newest first. */
export function writesOf(record: PreviousToken | undefined): readonly PreviousToken[] {
  if (record === undefined || record.deleted === true || Object.keys(record).length === 0) return []
  return [record, ...writesOf(record.previous)]
}

export function tagsOf(record: Pick<TokenRecord, 'version-tags'> | undefined): readonly Tag[] {
  return record?.['version-tags']?.live ?? []
}

/** Returns the writes whose code, images and release steps must be kept: the token's history, and its tagged versions. */
export function keptWritesOf(record: TokenRecord | undefined): readonly PreviousToken[] {
  return [...writesOf(record), ...tagsOf(record).map(({ write }) => write)]
}

import { WaiterError } from '@waiter/base'
import { type TokenRecord, truncateHistory } from '@waiter/services'
import { VALUE_BYTES_MAX } from '@waiter/store/port'

/** One owner's storage usage. */
export interface OwnerUsage {
  readonly liveTokens: number
  /** The size of live tokens, including their former versions. */
  readonly liveBytes: number
  /** The size of deleted tokens. */
  readonly deletedBytes: number
}

export const NOTHING_STORED: OwnerUsage = { liveTokens: 0, liveBytes: 0, deletedBytes: 0 }

/** Returns `usage` with one token added, or removed if `sign` is -1. */
export function withToken(
  usage: OwnerUsage,
  record: Pick<TokenRecord, 'deleted'>,
  bytes: number,
  sign: 1 | -1,
): OwnerUsage {
  return record.deleted === true
    ? { ...usage, deletedBytes: usage.deletedBytes + sign * bytes }
    : { ...usage, liveTokens: usage.liveTokens + sign, liveBytes: usage.liveBytes + sign * bytes }
}

/** A token that is about to be written, with its owner's usage and quota. */
export interface TokenFit {
  readonly token: string
  readonly record: TokenRecord
  /** The owner's usage, excluding this token. */
  readonly others: OwnerUsage
  /** The stored size of the live token if it has the same owner, else 0. */
  readonly presentBytes: number
  /** Bytes that one owner may store. */
  readonly limit: number
}

/**
 * Serializes a token with as many recent versions as fit the quota. An owner over the quota can still change tokens, as
 * long as they do not grow.
 *
 * @throws WaiterError WTR_OWNER_FULL
 */
export function fitLiveToken({ token, record, others, presentBytes, limit }: TokenFit): string {
  const room = Math.max(limit - others.liveBytes, presentBytes)
  const text = renderToken(record, Math.min(VALUE_BYTES_MAX, room))
  if (Buffer.byteLength(text) <= room) return text
  const { owner } = record
  throw new WaiterError(
    `${owner} stores ${others.liveBytes + presentBytes} bytes of tokens; with this change it would be more than ${limit}, the limit ` +
      'for one owner. Delete tokens or make them smaller, or ask an administrator to raise token-config.limit-bytes-per-owner.',
    { code: 'WTR_OWNER_FULL', status: 403, details: { limit, owner, token } },
  )
}

/**
 * Serializes a deleted token, which the owner's storage quota never prevents. The token's content is kept if the owner
 * stays within the quota; otherwise only a tombstone remains, with the names of its tags.
 */
export function fitDeletedToken({ record, others, limit }: TokenFit): string {
  const room = Math.min(VALUE_BYTES_MAX, limit - others.liveBytes - others.deletedBytes)
  const text = renderToken(record, room)
  if (Buffer.byteLength(text) <= room) return text
  const { cluster, owner, root, deleted, 'last-update-time': time, 'last-update-user': user } = record
  const tombstone = { cluster, owner, root, deleted, 'last-update-time': time, 'last-update-user': user }
  return JSON.stringify({ ...tombstone, 'version-tags': record['version-tags'] })
}

/** Serializes a token, and drops its oldest versions if it would exceed `bytesMax`. */
export function renderToken(record: TokenRecord, bytesMax: number): string {
  let text = JSON.stringify(record)
  for (let versions = countVersions(record); versions > 1 && Buffer.byteLength(text) > bytesMax;) {
    versions -= 1
    text = JSON.stringify({ ...truncateHistory(record, versions), 'version-tags': record['version-tags'] })
  }
  return text
}

function countVersions(record: TokenRecord): number {
  let count = 0
  for (let version: { readonly previous?: unknown } | undefined = record; version !== undefined; count++)
    version = version.previous as { readonly previous?: unknown } | undefined
  return count
}

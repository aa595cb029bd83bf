import type { Hash } from 'node:crypto'

/** `sha256:` and the hash of an archive's bytes, in lower-case hexadecimal digits. */
export type ReleaseId = string

const PREFIX = 'sha256:'
const SHORT_CHARS = 12

export function isReleaseId(value: unknown): value is ReleaseId {
  return typeof value === 'string' && /^sha256:[0-9a-f]{64}$/.test(value)
}

/** Finishes a SHA-256 hash over an archive, and returns the archive's id. */
export function toReleaseId(hash: Hash): ReleaseId {
  return PREFIX + hash.digest('hex')
}

/** Returns the hash without its prefix, for use in file names. */
export function hashOf(id: ReleaseId): string {
  return id.slice(PREFIX.length)
}

/** Returns the first digits of the hash, for messages and version labels. */
export function shortReleaseId(id: ReleaseId): string {
  return hashOf(id).slice(0, SHORT_CHARS)
}

import type { Entry, ProposedEntry } from './types.ts'

/**
 * The size in bytes of one step of a membership change in etcd's protobuf encoding. A list of steps adds
 * `CHANGES_FRAME_BYTES`.
 */
const CHANGE_BYTES = 6
const CHANGES_FRAME_BYTES = 2

/** Returns the size of an entry's payload, which counts toward flow control and `maxUncommittedBytes`. */
export function payloadBytes(entry: Entry | ProposedEntry): number {
  if (entry.kind === 'normal') return entry.data.length
  const { changes, context, isV1 } = entry.change
  // A change without steps ends joint consensus. Its size counts as 0, so that the limit on uncommitted bytes never
  // drops it.
  const frame = changes.length === 0 || isV1 === true ? 0 : CHANGES_FRAME_BYTES
  return frame + changes.length * CHANGE_BYTES + context.length
}

/** Sum of `payloadBytes`. */
export function payloadsBytes(entries: readonly (Entry | ProposedEntry)[]): number {
  let sum = 0
  for (const entry of entries) sum += payloadBytes(entry)
  return sum
}

/** Returns the size of an entry in etcd's protobuf encoding (type, term, index and payload). Size limits use it. */
export function entryBytes(entry: Entry): number {
  const payload = payloadBytes(entry)
  const framing = 2 + 1 + varintBytes(entry.term) + 1 + varintBytes(entry.index)
  return payload === 0 ? framing : framing + 1 + varintBytes(payload) + payload
}

/** Sum of `entryBytes`. */
export function entriesBytes(entries: readonly Entry[]): number {
  let sum = 0
  for (const entry of entries) sum += entryBytes(entry)
  return sum
}

/**
 * Like `entries.slice(from, to)`, but limited to `maxBytes` and with at least one entry, so that a large entry cannot
 * block progress. The cost is linear in the result.
 */
export function sliceLimited(
  entries: readonly Entry[],
  range: { readonly from: number; readonly to: number; readonly maxBytes: number },
): readonly Entry[] {
  if (range.maxBytes === Number.POSITIVE_INFINITY) return entries.slice(range.from, range.to)
  let sum = 0
  let end = range.from
  for (; end < range.to; end++) {
    sum += entryBytes(entries[end]!)
    if (sum > range.maxBytes && end > range.from) break
  }
  return entries.slice(range.from, end)
}

function varintBytes(value: number): number {
  let bytes = 1
  for (let rest = value; rest >= 128; rest = Math.floor(rest / 128)) bytes++
  return bytes
}

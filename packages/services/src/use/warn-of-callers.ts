import { DAY_MS, type Millis, quoteWord } from '@waiter/base'
import { type Tag, type TokenRecord, tagsOf } from '../model/token.ts'
import { findVersion, isOpenVersion } from '../tokens/addressed-version.ts'
import { formatIsoTime } from '../values/iso-time.ts'
import type { DisabledTag } from '../versions/refuse-version.ts'
import { callersOfTag, type UseRecord } from './use-record.ts'

/** A tag is in use for so many days after a request. */
const TAG_IN_USE_DAYS = 7

export interface TagChange {
  readonly token: string
  readonly name: string
  readonly before: TokenRecord
  readonly after: TokenRecord
}

/** Warns if a tag that is in use has been removed, moved or closed. */
export function warnOfCallers(change: TagChange, use: UseRecord, nowMs: Millis): readonly string[] {
  const { token, name, before } = change
  const tag = tagsOf(before).find(one => one.name === name)
  const lead = tag && describeUse(tag, use, nowMs)
  if (tag === undefined || lead === undefined) return []
  const effect = describeEffect(tag, change)
  if (effect === undefined) return []
  const undo = `waiter tag set ${quoteWord(token)} ${name} ${tag.id}`
  const hasWayBack = findVersion(change.after, tag.id) !== undefined && !effect.isClosed
  return [`${lead} ${effect.text}${hasWayBack ? ` To give them their version back: ${undo}` : ''}`]
}

/** Returns the refusal of a write that would disable tags which are in use. The owner consents by removing them. */
export function refuseEndOfTags(
  token: string,
  disabled: readonly DisabledTag[],
  use: UseRecord,
  nowMs: Millis,
): string | undefined {
  const lines = disabled.flatMap(({ tag, reason }) => {
    const lead = describeUse(tag, use, nowMs)
    const consent = `To end the tag, run this first: waiter tag remove ${quoteWord(token)} ${tag.name}`
    return lead === undefined ? [] : [`${lead} After this change, it would no longer answer. ${reason}`, consent]
  })
  return lines.length === 0 ? undefined : lines.join('\n')
}

/** Returns undefined if the tag is not in use. */
function describeUse(tag: Tag, use: UseRecord, nowMs: Millis): string | undefined {
  const [last] = callersOfTag(use, tag)
  if (last === undefined || nowMs - last.atMs > TAG_IN_USE_DAYS * DAY_MS) return undefined
  return `The tag ${tag.name} is in use: its last request came at ${formatIsoTime(last.atMs)}, from ${last.user || last.address}.`
}

function describeEffect({ name, id }: Tag, { before, after }: TagChange) {
  const present = tagsOf(after).find(tag => tag.name === name)
  if (present === undefined) return { text: 'Its callers get 404 from now on.', isClosed: false }
  const isClosed = isOpenVersion(findVersion(before, id)!) && !isOpenVersion(findVersion(after, present.id)!)
  if (isClosed) return { text: 'From now on, only those who manage the token may call it.', isClosed }
  return present.id === id ? undefined : { text: 'Its callers get another version from now on.', isClosed }
}

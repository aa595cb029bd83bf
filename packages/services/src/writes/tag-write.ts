// A change of tags is stored with the token, but is no write of it: the etag, the history and the rollout stay.
import { err, type Millis, ok, quoteWord, type Result } from '@waiter/base'
import { hostEntriesOf, isWildcard } from '../keys/checks/host-entry.ts'
import { type PreviousToken, type Tag, type TokenError, type TokenRecord, tagsOf } from '../model/token.ts'
import type { EndedTag, VersionTags } from '../model/version-tag.ts'
import {
  findLabelledVersion,
  findVersion,
  type KnownVersion,
  listKnownVersions,
  versionIdOf,
} from '../tokens/addressed-version.ts'
import { tokenError } from '../tokens/token-name.ts'
import { isTagName, joinVersionName, TAG_RULE } from '../tokens/version-names.ts'
import { listReplaced } from '../versions/promotion.ts'
import { type PresentToken, refuseAllTags, refuseVersion, stepOf } from '../versions/refuse-version.ts'

/** Each tag keeps a release and the result of its release step. */
export const TAGS_PER_TOKEN_MAX = 10
export const TAG_EXPIRY_HOURS_MAX = 8_760
export const ENDED_TAGS_MAX = 20

/** What the owner asks for. An existing tag keeps what is not given. */
export interface TagWish {
  readonly name: string
  /** A tag, the id of a version, or its `version` parameter. A new tag names the latest version by default. */
  readonly version?: string | undefined
  /** A validated token, which becomes a version under this tag alone. */
  readonly trial?: PreviousToken | undefined
  readonly isOpen?: boolean | undefined
  readonly runsReleaseStep?: boolean | undefined
  /** Null ends the expiry. */
  readonly expiresAfterHours?: number | null | undefined
}

export interface TagInput extends PresentToken {
  readonly user: string
  readonly nowMs: Millis
  /** Returns the token that has a host as its own name or in `hosts`. */
  readonly findHostHolder: (host: string) => string | undefined
}

/** Returns the token with a tag set, moved or changed. The caller has checked that the user may change the token. */
export function setTag(wish: TagWish, input: TagInput): Result<TokenRecord, TokenError> {
  const { token, record, user, nowMs } = input
  const { name } = wish
  const before = tagsOf(record).find(tag => tag.name === name)
  const problem = before === undefined ? refuseNewTag(name, input) : undefined
  if (problem !== undefined) return err(problem)
  const write = wish.trial ?? findWanted(wish.version ?? before?.id, record)?.write
  if (write === undefined) {
    const what = wish.version === undefined ? 'to tag' : JSON.stringify(wish.version)
    return err(tokenError(404, `${token} has no version ${what}. See: waiter history ${quoteWord(token)}`, { token }))
  }
  const id = versionIdOf(write)
  const isMoved = id !== before?.id
  if (isMoved && wish.trial !== undefined && before?.['is-open'] && wish.isOpen === undefined) {
    const message = `Callers use the tag ${name}, and a trial would be closed to them. Deploy to another tag, and then move this one.`
    return err(tokenError(409, message, { token }))
  }
  const isLatest = id === versionIdOf(record)
  const hours = wish.expiresAfterHours === undefined ? before?.['expires-after-hours'] : wish.expiresAfterHours
  const runsStep = wish.runsReleaseStep ?? (!isMoved && before['runs-release-step'])
  const tag: Tag = {
    name,
    id,
    write: withoutHistory(write),
    'is-open': wish.isOpen ?? (isMoved && wish.trial !== undefined ? false : (before?.['is-open'] ?? true)),
    ...(runsStep === true && !isLatest && { 'runs-release-step': true }),
    ...noteReplaced(wish, id, record),
    ...(typeof hours === 'number' && { 'expires-after-hours': hours }),
    ...keepFormerEditor(before, id, wish),
    time: nowMs,
    user,
  }
  const step = wish.runsReleaseStep && !isLatest ? stepOf(write) : undefined
  const tagged = withTags(record, {
    live: [...tagsOf(record).filter(other => other !== before), tag].sort((a, b) => (a.name < b.name ? -1 : 1)),
    ended: endedOf(record, name),
    ...(step !== undefined && { 'trial-step': { step, version: write.version, time: nowMs } }),
  })
  const refusal = isMoved ? refuseVersion(findVersion(tagged, id)!, { ...input, record: tagged }) : undefined
  if (refusal !== undefined) return err(tokenError(409, `The tag ${name} would not answer. ${refusal}`, { token }))
  const later = isMoved ? refuseAllTags(input) : undefined
  if (later === undefined) return ok(tagged)
  return err(tokenError(409, `The tag ${name} would not answer after the next deployment. ${later}`, { token }))
}

/** Returns the token without a tag, or undefined if it has no such tag. */
export function endTag(record: TokenRecord, ended: EndedTag): TokenRecord | undefined {
  const others = tagsOf(record).filter(({ name }) => name !== ended.name)
  if (others.length === tagsOf(record).length) return undefined
  return withTags(record, { live: others, ended: [ended, ...endedOf(record, ended.name)].slice(0, ENDED_TAGS_MAX) })
}

/**
 * Returns the tags that a token has after a write. A deletion or a new owner ends them all, and their names stay
 * reserved. A tag of the written version takes that write, and is no trial any more.
 *
 * @param stored the token before the write, even if it is marked as deleted
 */
export function keepTags(stored: TokenRecord | undefined, written: PreviousToken): Pick<TokenRecord, 'version-tags'> {
  const tags = stored?.['version-tags']
  if (stored === undefined || tags === undefined) return {}
  if (stored.owner !== written.owner || written.deleted === true) {
    const time = written['last-update-time'] ?? 0
    const ended = tags.live.map(({ name }): EndedTag => ({ name, time, cause: 'removed' }))
    return { 'version-tags': { live: [], ended: [...ended, ...tags.ended].slice(0, ENDED_TAGS_MAX) } }
  }
  const settle = (tag: Tag): Tag => {
    const { 'runs-release-step': _, ...settled } = tag
    return tag.id === versionIdOf(written) ? { ...settled, write: withoutHistory(written) } : tag
  }
  return {
    'version-tags': { ...tags, live: tags.live.map(tag => settle(closeIfOfFormerEditor(tag, stored, written))) },
  }
}

/** Closes a tag if the write takes the token away from the editor who has set the tag or written its version. */
function closeIfOfFormerEditor(tag: Tag, { editor, owner }: TokenRecord, written: PreviousToken): Tag {
  const isReplaced = editor !== undefined && editor !== owner && editor !== written.editor
  const isTheirs = tag.user === editor || tag.write['last-update-user'] === editor
  return isReplaced && isTheirs ? { ...tag, 'is-open': false, 'former-editor': editor } : tag
}

/** The record of a trial goes with its version to any further tag. */
function noteReplaced({ trial }: TagWish, id: string, record: TokenRecord): Pick<Tag, 'replaced'> {
  const replaced = trial ? listReplaced(trial, record) : tagsOf(record).find(tag => tag.id === id)?.replaced
  return replaced === undefined ? {} : { replaced }
}

/** Only opening or moving a tag says that its code is trusted. */
function keepFormerEditor(before: Tag | undefined, id: string, { isOpen }: TagWish): Pick<Tag, 'former-editor'> {
  const editor = before?.id === id && isOpen !== true ? before['former-editor'] : undefined
  return editor === undefined ? {} : { 'former-editor': editor }
}

function findWanted(name: string | undefined, record: TokenRecord): KnownVersion | undefined {
  if (name === undefined) return listKnownVersions(record).find(({ isLatest }) => isLatest)
  return findVersion(record, name) ?? findLabelledVersion(record, name)
}

function refuseNewTag(name: string, { token, record, findHostHolder }: TagInput): TokenError | undefined {
  if (!isTagName(name))
    return tokenError(400, `${JSON.stringify(name.slice(0, 64))} is no tag. ${TAG_RULE}.`, { token })
  if (tagsOf(record).length >= TAGS_PER_TOKEN_MAX) {
    const advice = `Remove one first: waiter tag remove ${quoteWord(token)} TAG`
    return tokenError(403, `A token can have at most ${TAGS_PER_TOKEN_MAX} tags. ${advice}`, { token })
  }
  const bases = [token, ...hostEntriesOf(record).flatMap(entry => (isWildcard(entry.name) ? [] : entry.name))]
  for (const host of bases.map(base => joinVersionName(base, name))) {
    const holder = findHostHolder(host)
    if (holder === undefined) continue
    const message = `The address ${host} belongs to the token ${holder}. Choose another tag.`
    return tokenError(409, message, { token, 'taken-by': holder })
  }
  return undefined
}

function endedOf(record: TokenRecord, except: string): readonly EndedTag[] {
  return record['version-tags']?.ended.filter(({ name }) => name !== except) ?? []
}

function withTags(record: TokenRecord, tags: VersionTags<PreviousToken>): TokenRecord {
  return { ...record, 'version-tags': { ...record['version-tags'], ...tags } }
}

function withoutHistory(write: PreviousToken): PreviousToken {
  const { previous: _, 'version-tags': __, ...alone } = write as TokenRecord
  return alone
}

import { md5, nameSome, quoteWord } from '@waiter/base'
import type { ServicesConfig } from '../config.ts'
import { mergeDefaults, RELEASE_LINE_FILES } from '../description/effective-description.ts'
import { findStore } from '../description/found-store.ts'
import {
  CHECK_LOGINS,
  kindOfCode,
  type PinnedVersion,
  pinnedVersionOf,
  withPresentFiles,
} from '../description/pinned-version.ts'
import { SECRETS_ID_VARIABLE } from '../description/private-service.ts'
import { allowsOneVersion, isSingleInstance, stopsBeforeStart } from '../description/single-instance.ts'
import { isAutomatic, listAutomaticPaths, listKeptPaths } from '../keys/checks/automatic-keys.ts'
import { liesIn } from '../keys/checks/kept-paths.ts'
import type { ServiceDescription } from '../model/description.ts'
import { type PreviousToken, type Tag, type TokenRecord, tagsOf } from '../model/token.ts'
import type { Descriptor, DescriptorError } from '../request/descriptor.ts'
import {
  findVersion,
  isOpenVersion,
  type KnownVersion,
  listOwnWrites,
  pickOwnParameters,
} from '../tokens/addressed-version.ts'
import { canonicalJson } from '../values/json.ts'
import { descriptionKey, type FindRollout, type RolloutRecord, usesFallback } from './rollout-record.ts'

/** A token at present. */
export interface PresentToken {
  readonly token: string
  readonly record: TokenRecord
  readonly rollout: RolloutRecord | undefined
  readonly config: ServicesConfig
}

/** A tag that answers before a write, and not after it. */
export interface DisabledTag {
  readonly tag: Tag
  readonly reason: string
}

type Rule = (version: KnownVersion, present: PresentToken) => string | undefined

/** The reasons why a version cannot run beside the token's latest one. */
const BESIDE_LATEST: readonly Rule[] = [
  refuseFormerEditor,
  refuseSecondInstance,
  refuseOtherFiles,
  refuseLostLogin,
  refuseReleaseLine,
  refuseUnmigrated,
]

/** Returns the reason why a version does not answer at its address, as sentences. Returns undefined if it does. */
export function refuseVersion(version: KnownVersion, present: PresentToken): string | undefined {
  for (const rule of [refuseWithdrawn, ...(version.isLatest ? [] : BESIDE_LATEST)]) {
    const reason = rule(version, present)
    if (reason !== undefined) return reason
  }
  return undefined
}

/** Returns the error for a request that names a version which may not answer. */
export function refuseAddress(
  { discovery: { records, version } }: Descriptor,
  findRollout: FindRollout,
  config: ServicesConfig,
): DescriptorError | undefined {
  if (version?.found === undefined) return undefined
  const { token, record } = records[0]!
  const reason = refuseVersion(version.found, { token, record, rollout: findRollout(token), config })
  if (reason === undefined) return undefined
  return {
    kind: 'version-refused',
    status: 409,
    message: `Version ${version.selector} of ${token} does not run. ${reason}`,
    errorClass: 'waiter.VersionRefused',
    details: { token, version: version.selector },
  }
}

/** A pinned service that ends for this reason alone may still stand in for the token's own service. */
export const BECAME_LATEST = 'Its version has become the latest one of its token.'

/** Returns the reason why no address leads to a pinned service any more. Returns undefined if one still does. */
export function explainUnpinned(core: ServiceDescription, present: PresentToken | undefined): string | undefined {
  if (present === undefined) return 'Its token was deleted.'
  const { record } = present
  const version = findVersion(record, pinnedVersionOf(core)!.id)
  if (version === undefined) return 'Its version has no tag, and is no longer in the history of its token.'
  const mayStandIn = isOpenVersion(version) && !stopsBeforeStart(record, present.config)
  if (version.isLatest && !mayStandIn)
    return 'Its version has become the latest one of its token, and needs no stand-in.'
  // Without a user of its own, the token runs as each requester, who is then the permitted user too.
  const named = (record['run-as-user'] ?? '*') === '*' ? [] : (['run-as-user', 'permitted-user'] as const)
  const hasOtherAccess =
    (['authentication', 'internal'] as const).some(key => core[key] !== record[key]) ||
    named.some(key => core[key] !== (record[key] ?? core[key])) ||
    core.env?.[SECRETS_ID_VARIABLE] !== record['secrets-id']
  if (hasOtherAccess) return 'Its token has other users or its first secrets.'
  const [kept, wanted] = [core, withPresentFiles(version.write, record)].map(one => canonicalJson(listKeptPaths(one)))
  const reason = refuseVersion(version, present) ?? (kept === wanted ? undefined : 'Its token keeps other paths.')
  return reason ?? (version.isLatest ? BECAME_LATEST : undefined)
}

/** Returns the reason why a pinned service gets no secrets. Its instances may still start while its requests end. */
export function refuseSecretsOfPinned(
  { token, id }: PinnedVersion,
  record: TokenRecord | undefined,
): string | undefined {
  const version = record && findVersion(record, id)
  if (record === undefined || version === undefined) return `${token} no longer has the version ${id}.`
  return version.isLatest ? undefined : refuseFormerEditor(version, { token, record })
}

/** Warns of each tag that a write would disable or close. */
export function warnOfTags(next: PreviousToken, present: PresentToken): readonly string[] {
  const { record } = present
  const tags = tagsOf(record)
  if (tags.length === 0) return []
  if ((next.owner ?? record.owner) !== record.owner)
    return [`A new owner ends all tags: ${tags.map(({ name }) => name).join(', ')}.`]
  const disabled = listDisabledTags(next, present).map(
    ({ tag, reason }) => `After this change, the tag ${tag.name} no longer answers. ${reason}`,
  )
  return [...warnOfClosed(next, present), ...disabled]
}

/**
 * Lists the open tags that a write may disable only if nobody uses them. A write never waits for a tag if it takes access
 * away, or protects a store that has appeared.
 */
export function listTagsAtStake(next: PreviousToken, present: PresentToken): readonly DisabledTag[] {
  const { record } = present
  const protectsStore =
    findStore(next) !== undefined || (isSingleInstance(next) && isAutomatic(next, 'single-instance'))
  if (protectsStore || next.owner !== record.owner || next.editor !== record.editor) return []
  return listDisabledTags(next, present).filter(({ tag }) => tag['is-open'])
}

function listDisabledTags(next: PreviousToken, present: PresentToken): readonly DisabledTag[] {
  const { record } = present
  const written = { ...next, owner: record.owner, previous: record, 'version-tags': record['version-tags'] }
  const after = { ...present, record: written as TokenRecord }
  return tagsOf(record).flatMap(tag => {
    const [was, reason] = [present, after].map(token => refuseVersion(findVersion(token.record, tag.id)!, token))
    return was === undefined && reason !== undefined ? [{ tag, reason }] : []
  })
}

function warnOfClosed(next: PreviousToken, { token, record }: PresentToken): readonly string[] {
  const wasClosed = (name: string): boolean => tagsOf(record).some(tag => tag.name === name && tag['former-editor'])
  return tagsOf(next as TokenRecord).flatMap(({ name, 'former-editor': editor }) =>
    editor === undefined || wasClosed(name)
      ? []
      : `The tag ${name} is closed from now on, and its version gets no secrets, because it comes from the former editor ${editor}. ` +
        `If you trust its code: waiter tag open ${quoteWord(token)} ${name}`,
  )
}

function refuseWithdrawn({ write }: KnownVersion, { rollout }: PresentToken): string | undefined {
  const withdrawal = rollout?.withdrawn.find(({ key }) => key === descriptionKey(write))
  return withdrawal && `The version was withdrawn. ${withdrawal.reason}`
}

/** Such code would get the secrets that the owner has changed to lock its author out. A later tag vouches for it. */
export function refuseFormerEditor(
  { id, write, tags }: KnownVersion,
  { token, record }: Pick<PresentToken, 'token' | 'record'>,
): string | undefined {
  const [tag] = tags
  const editor =
    tag === undefined
      ? findFormerEditor(write, record)
      : tags.every(one => one['former-editor']) && tag['former-editor']
  if (!editor) return undefined
  const command = tag === undefined ? `set ${quoteWord(token)} TAG ${id}` : `open ${quoteWord(token)} ${tag.name}`
  return `It comes from the former editor ${editor}, and would get the token's secrets. If you trust its code: waiter tag ${command}`
}

/** Returns the author of a write, if that was the token's editor and is now neither its editor nor its owner. */
export function findFormerEditor(write: PreviousToken, record: TokenRecord): string | undefined {
  const author = write['last-update-user']
  return author === write.editor && author !== record.editor && author !== record.owner ? author : undefined
}

/** Returns the reason why a token can run no version beside its latest one, with the remedy. */
export function refuseAllTags(present: PresentToken): string | undefined {
  const { token, record, config } = present
  const single = listServing(present).find(isSingleInstance)
  const change = (key: string, value: unknown): string =>
    record['kubernetes-object'] === undefined
      ? `waiter update ${quoteWord(token)} --${key} ${value}`
      : `set ${key}: ${value}`
  if (single === undefined)
    return allowsOneVersion(record, config)
      ? `The token has max-instances: 1 and no fallback, so no second version can run. To allow one: ${change('max-instances', 2)}`
      : undefined
  const [store, paths] = [findStore(record), listKeptPaths(single)]
  if (store === undefined && single['fixed-port'] !== undefined)
    return 'The token has fixed-port, so no second version can run. Make the application listen on $PORT, and unset fixed-port and single-instance.'
  const isChosen = isAutomatic(single, 'single-instance') && paths.length > 0
  const file = store ?? (isChosen ? `a database or a store in ${nameSome(paths)}` : undefined)
  const cause = file === undefined ? '' : `, because two processes could damage ${file}`
  return (
    `The token has single-instance${cause}, so no second version can run. ` +
    `If several processes may share its files: ${change('single-instance', false)}`
  )
}

function refuseSecondInstance({ write }: KnownVersion, present: PresentToken): string | undefined {
  const isSingle = isSingleInstance(withPresentFiles(write, present.record))
  return (
    refuseAllTags(present) ??
    (isSingle ? 'The version has single-instance, so it cannot run beside another one.' : undefined)
  )
}

/** A version gets the paths that its token keeps now, so those must suit it. */
function refuseOtherFiles({ write }: KnownVersion, { record }: PresentToken): string | undefined {
  const kept = listKeptPaths(record)
  if (kept.length > 0 && kindOfCode(write) !== kindOfCode(record))
    return `The version runs ${kindOfCode(write)}, so it cannot share ${nameSome(kept)}, which the token keeps for ${kindOfCode(record)}.`
  const lost = listKeptPaths(write).filter(
    path => !listAutomaticPaths(write).includes(path) && !kept.some(one => liesIn(path, one)),
  )
  if (lost.length > 0) return `The version keeps ${nameSome(lost)}, and the token does not.`
  return withPresentFiles(write, record)['data-directory'] === true && record['data-directory'] !== true
    ? 'The version needs a data directory, which the token no longer has.'
    : undefined
}

/** Such a server, as JupyterLab, lets in whomever Waiter forwards. */
function refuseLostLogin({ write }: KnownVersion, { record, config }: PresentToken): string | undefined {
  if (record.authentication !== 'disabled') return undefined
  const merged = mergeDefaults(pickOwnParameters(write), config)
  const key = CHECK_LOGINS.find(one => merged[one] === 'standard')
  return key && `The version has ${key}, so it relies on Waiter's login, which the token no longer has.`
}

function refuseReleaseLine({ write }: KnownVersion): string | undefined {
  return hasReleaseLine(write)
    ? "The version's cmd would run a Procfile's release line. Only a version with release-cmd can leave that out."
    : undefined
}

/** A step counts even if it has failed, because it may have changed a part of the data. */
function refuseUnmigrated({ id, write, tags }: KnownVersion, { token, record }: PresentToken): string | undefined {
  if (tags.length > 0) return undefined
  const writes = listOwnWrites(record)
  const position = writes.indexOf(write)
  const known = new Set([undefined, ...writes.slice(position).map(stepOf)])
  const trial = record['version-tags']?.['trial-step']
  const trials = trial !== undefined && trial.time >= (write['last-update-time'] ?? 0) ? [trial] : []
  const steps = writes.slice(0, position).map(one => ({ step: stepOf(one), version: one.version }))
  const later = [...steps, ...trials].findLast(({ step }) => !known.has(step))
  if (later === undefined) return undefined
  return (
    `The release step of version ${later.version} may have migrated the data since. ` +
    `If this code works with that data, tag it: waiter tag set ${quoteWord(token)} TAG ${id}`
  )
}

/** Identifies the code and the command of a write's release step, if it has one. */
export function stepOf(write: PreviousToken): string | undefined {
  const command = write['release-cmd'] ?? (hasReleaseLine(write) ? write.cmd : undefined)
  return command && md5(JSON.stringify([write.release ?? write.version, write.image, command]))
}

/** Lists the latest write, and the fallback while that gets requests in its place. */
function listServing({ record, rollout }: PresentToken): readonly PreviousToken[] {
  return rollout?.fallback !== undefined && usesFallback(rollout) ? [record, rollout.fallback.token] : [record]
}

function hasReleaseLine({ cmd = '' }: PreviousToken): boolean {
  return RELEASE_LINE_FILES.every(name => cmd.includes(name))
}

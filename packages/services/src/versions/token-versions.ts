import { err, ok, quoteWord, type Result, type ServiceId } from '@waiter/base'
import { keepAccess } from '../access/keep-access.ts'
import { mayReadVersion, type TokenViewer } from '../access/version-access.ts'
import type { ServicesConfig } from '../config.ts'
import { type PreviousToken, type TokenError, type TokenRecord, writesOf } from '../model/token.ts'
import type { Descriptor, DescriptorError } from '../request/descriptor.ts'
import { type ResolveInput, resolveDescriptor } from '../request/resolve-descriptor.ts'
import { ACCESS_PARAMETERS } from '../tokens/addressed-version.ts'
import { tokenEtag } from '../tokens/token-etag.ts'
import { tokenError } from '../tokens/token-name.ts'
import { pickEditable } from '../tokens/token-record.ts'
import { joinVersionName } from '../tokens/version-names.ts'
import { canonicalJson, type JsonObject } from '../values/json.ts'
import { carryKeptPaths } from './carry-kept-paths.ts'
import { descriptionKey, keyWithoutSecrets, type RolloutRecord } from './rollout-record.ts'

/** One write of a token. */
export interface TokenVersion {
  readonly record: PreviousToken
  readonly etag: string
  /** Absent if the version does not describe a valid service; `problem` then gives the reason. */
  readonly serviceId?: ServiceId | undefined
  readonly problem?: string
}

export type VersionContext = Pick<ResolveInput, 'config' | 'entitlements' | 'requester'> & { readonly token: string }

/** The service that a request gets if it names only this token. */
export function resolveVersion(
  record: PreviousToken,
  { token, ...context }: VersionContext,
): Result<Descriptor, DescriptorError> {
  const findToken = (): TokenRecord => record as TokenRecord
  return resolveDescriptor({
    ...context,
    headers: new Map([['token', token]]),
    host: undefined,
    findToken,
    isOneUser: false,
  })
}

/** The service that a request gets if it names only this version of the token, by a tag or its id. */
export function resolvePinned(
  record: TokenRecord,
  selector: string,
  { token, ...context }: VersionContext,
): Result<Descriptor, DescriptorError> {
  const headers = new Map([['token', joinVersionName(token, selector)]])
  const findToken = (name: string): TokenRecord | undefined => (name === token ? record : undefined)
  return resolveDescriptor({ ...context, headers, host: undefined, findToken, isOneUser: false })
}

/** Lists the token's writes since it was last created, newest first, and its fallback even if that is older. */
export function listVersions(
  latest: TokenRecord,
  rollout: RolloutRecord | undefined,
  context: VersionContext,
): readonly TokenVersion[] {
  return withRecorded(writesOf(latest), [rollout?.fallback?.token]).map(record => {
    const resolved = resolveVersion(record, context)
    const meaning = resolved.ok ? { serviceId: resolved.value.serviceId } : { problem: resolved.error.message }
    return { record, etag: tokenEtag(record), ...meaning }
  })
}

/** Appends the recorded writes whose descriptions have dropped out of the history. */
function withRecorded(
  writes: readonly PreviousToken[],
  recorded: readonly (PreviousToken | undefined)[],
): readonly PreviousToken[] {
  const all = [...writes]
  for (const write of recorded)
    if (write !== undefined && !all.some(known => descriptionKey(known) === descriptionKey(write))) all.push(write)
  return all
}

/** Returns the part of a token that users may edit. */
export function editableOf(record: PreviousToken): JsonObject {
  return pickEditable(record as JsonObject)
}

/** The keys that this write changed. The commit is shown by itself, and the hints are no setting. */
export function changesOf(record: PreviousToken): readonly string[] {
  const [, previous] = writesOf(record)
  if (previous === undefined) return []
  const [before, after] = [editableOf(previous), editableOf(record)]
  const isChanged = (key: string): boolean => canonicalJson(before[key] ?? null) !== canonicalJson(after[key] ?? null)
  const secrets = record['secrets-id'] === previous['secrets-id'] ? [] : ['(secrets)']
  return [
    ...Object.keys({ ...before, ...after })
      .filter(key => key !== 'deploy-commit' && key !== 'deploy-hints' && isChanged(key))
      .sort(),
    ...secrets,
  ]
}

export interface RollbackInput {
  readonly token: string
  readonly latest: TokenRecord
  readonly rollout: RolloutRecord | undefined
  /** The rollback target: a `version` parameter or a prefix of an etag. */
  readonly to: string | undefined
  readonly viewer: TokenViewer
  readonly config: ServicesConfig
}

/**
 * The token keys that keep their current values in a rollback, so that a rollback does not change who controls the
 * token, under which names it is reached, whether it is in maintenance, whether its files are kept, or which of
 * its tags outlast migrations.
 */
export const KEPT_KEYS: ReadonlySet<string> = new Set([
  'owner',
  'editor',
  'hosts',
  'maintenance',
  'auto-keep',
  'migrate-under-tags',
  'end-old-assets',
])

/**
 * Returns the token body to write for a rollback. The default target is the newest write that describes a different
 * service, was not withdrawn as a bad version, and has not failed to start.
 */
export function planRollback(input: RollbackInput): Result<JsonObject, TokenError> {
  const { token, latest, to, config } = input
  const target = findTarget(input)
  if (target === undefined) {
    const what = to === undefined ? 'to go back to' : JSON.stringify(to)
    return err(
      tokenError(409, `${token} has no earlier version ${what}. See: waiter history ${quoteWord(token)}`, { token }),
    )
  }
  return ok(restore(keepAccess(target, latest, config), latest, KEPT_KEYS))
}

/** Lists the keys whose earlier values a rollback does not restore, because they would admit more callers. */
export function listKeptAccess(input: RollbackInput): readonly string[] {
  const target = findTarget(input)
  if (target === undefined) return []
  const kept = keepAccess(target, input.latest, input.config)
  return ACCESS_PARAMETERS.filter(key => kept[key] !== target[key])
}

function findTarget(input: RollbackInput): PreviousToken | undefined {
  const { latest, rollout, to, viewer } = input
  const writes = writesOf(latest)
  const recorded = [rollout?.fallback?.token, ...(rollout?.withdrawn ?? []).map(({ write }) => write)]
  // Do not roll back to a former owner's version, because its variables may be that user's secrets. A change of owner
  // empties the rollout record, so the recorded writes are the current owner's.
  const mayRestore = (record: PreviousToken): boolean =>
    record.owner === latest.owner && mayReadVersion(latest, writes.includes(record) ? record : latest, viewer)
  const earlier = withRecorded(writes, recorded).slice(1).filter(mayRestore)
  return to === undefined ? findLastGood(earlier, input) : findNamed(earlier, to)
}

/** Returns the body that gives a token the keys of another write, except for the kept ones. */
export function restore(target: PreviousToken, latest: TokenRecord, keptKeys: ReadonlySet<string>): JsonObject {
  // Drop `traffic-split`, because it would send a share of the requests to the version that the user is leaving.
  const restored = Object.entries(editableOf(carryKeptPaths(target, latest))).filter(
    ([key]) => !keptKeys.has(key) && key !== 'traffic-split',
  )
  const kept = Object.entries(editableOf(latest)).filter(([key]) => keptKeys.has(key))
  // Without `own-paths`, the application's requests for `/token` would read and replace the token again.
  return { ...(latest['own-paths'] === true && { 'own-paths': true }), ...Object.fromEntries([...restored, ...kept]) }
}

function findLastGood(
  earlier: readonly PreviousToken[],
  { latest, rollout, config }: RollbackInput,
): PreviousToken | undefined {
  // A rollback keeps the secrets, so versions that differ only in having them count as the same.
  const withdrawn = (rollout?.withdrawn ?? []).map(({ key, write }) => (write ? keyWithoutSecrets(write) : key))
  const unwanted = new Set([keyWithoutSecrets(latest), ...withdrawn, ...(rollout?.failedStarts ?? [])])
  // A token that has only held secrets until its first deployment was no version.
  const versions = earlier.filter(record =>
    Object.keys(editableOf(record)).some(key => key !== 'owner' && key !== 'run-as-user'),
  )
  const isUnwanted = (record: PreviousToken): boolean =>
    unwanted.has(descriptionKey(record)) || unwanted.has(keyWithoutSecrets(record))
  return versions.find(
    record => !isUnwanted(record) && !isUnwanted(keepAccess(carryKeptPaths(record, latest), latest, config)),
  )
}

function findNamed(earlier: readonly PreviousToken[], name: string): PreviousToken | undefined {
  const hasEtag = (record: PreviousToken): boolean => /^E-./.test(name) && tokenEtag(record).startsWith(name)
  return earlier.find(({ version }) => version === name) ?? earlier.find(hasEtag)
}

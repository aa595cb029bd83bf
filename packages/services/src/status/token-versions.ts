import { err, ok, type Result, type ServiceId } from '@waiter/base'
import { mayReadVersion, type TokenViewer } from '../access/version-access.ts'
import type { Descriptor, DescriptorError } from '../request/descriptor.ts'
import { pickParameters } from '../request/discover-service.ts'
import { type ResolveInput, resolveDescriptor } from '../request/resolve-descriptor.ts'
import type { PreviousToken, TokenError, TokenRecord } from '../tokens/token.ts'
import { tokenEtag } from '../tokens/token-etag.ts'
import { tokenError } from '../tokens/token-name.ts'
import { pickEditable } from '../tokens/token-record.ts'
import { canonicalJson, type JsonObject } from '../values/json.ts'
import type { Withdrawal } from '../versions/withdrawal.ts'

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

/** The writes of a token since it was last created, newest first. */
export function listVersions(latest: TokenRecord, context: VersionContext): readonly TokenVersion[] {
  return writesOf(latest).map(record => {
    const resolved = resolveVersion(record, context)
    const meaning = resolved.ok ? { serviceId: resolved.value.serviceId } : { problem: resolved.error.message }
    return { record, etag: tokenEtag(record), ...meaning }
  })
}

export function writesOf(record: PreviousToken | undefined): readonly PreviousToken[] {
  if (record === undefined || record.deleted === true || Object.keys(record).length === 0) return []
  return [record, ...writesOf(record.previous)]
}

/** Returns the part of a token that users may edit. */
export function editableOf(record: PreviousToken): JsonObject {
  return pickEditable(record as JsonObject)
}

/** The keys that this write changed. */
export function changesOf(record: PreviousToken): readonly string[] {
  const [, previous] = writesOf(record)
  if (previous === undefined) return []
  const [before, after] = [editableOf(previous), editableOf(record)]
  const isChanged = (key: string): boolean => canonicalJson(before[key] ?? null) !== canonicalJson(after[key] ?? null)
  return Object.keys({ ...before, ...after })
    .filter(isChanged)
    .sort()
}

export interface RollbackInput {
  readonly token: string
  readonly latest: TokenRecord
  readonly withdrawals: readonly Withdrawal[]
  /** The rollback target: a `version` parameter or a prefix of an etag. */
  readonly to: string | undefined
  readonly viewer: TokenViewer
}

/**
 * The token keys that keep their current values in a rollback, so that a rollback changes neither who controls the
 * token nor whether it is in maintenance.
 */
const KEPT_KEYS: ReadonlySet<string> = new Set(['owner', 'editor', 'maintenance'])

/**
 * Returns the token body to write for a rollback. The default target is the newest write that describes a different
 * service and that Waiter has not withdrawn as a bad version.
 */
export function planRollback({
  token,
  latest,
  withdrawals,
  to,
  viewer,
}: RollbackInput): Result<JsonObject, TokenError> {
  // Do not roll back to a former owner's version, because its variables may be that user's secrets.
  const earlier = writesOf(latest.previous).filter(
    record => record.owner === latest.owner && mayReadVersion(latest, record, viewer),
  )
  const isWithdrawn = (record: PreviousToken): boolean => withdrawals.some(one => one.version === tokenEtag(record))
  const target = to === undefined ? findLastGood(latest, earlier, isWithdrawn) : findNamed(earlier, to)
  if (target === undefined) {
    const what = to === undefined ? 'to go back to' : JSON.stringify(to)
    return err(tokenError(409, `${token} has no earlier version ${what}. See: waiter history ${token}`, { token }))
  }
  // Drop `traffic-split`, because it would send a share of the requests to the version that the user is rolling back.
  const restored = Object.entries(editableOf(target)).filter(([key]) => !KEPT_KEYS.has(key) && key !== 'traffic-split')
  const kept = Object.entries(editableOf(latest)).filter(([key]) => KEPT_KEYS.has(key))
  return ok(Object.fromEntries([...restored, ...kept]))
}

function findLastGood(
  latest: TokenRecord,
  earlier: readonly PreviousToken[],
  isWithdrawn: (record: PreviousToken) => boolean,
): PreviousToken | undefined {
  const describe = (record: PreviousToken): string => canonicalJson(pickParameters(record))
  const unwanted = new Set([describe(latest)])
  for (const record of earlier) {
    if (isWithdrawn(record)) unwanted.add(describe(record))
    if (!unwanted.has(describe(record))) return record
  }
  return undefined
}

function findNamed(earlier: readonly PreviousToken[], name: string): PreviousToken | undefined {
  const hasEtag = (record: PreviousToken): boolean => /^E-./.test(name) && tokenEtag(record).startsWith(name)
  return earlier.find(({ version }) => version === name) ?? earlier.find(hasEtag)
}

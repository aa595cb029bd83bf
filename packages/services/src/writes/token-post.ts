import { err, type Millis, ok, type Result } from '@waiter/base'
import { isWakesConfirmed, markWakes } from '../access/confirmed-wakes.ts'
import type { Entitlements } from '../access/entitlements.ts'
import { HIDDEN } from '../access/visible-env.ts'
import type { ServicesConfig } from '../config.ts'
import { mergeDefaults } from '../description/effective-description.ts'
import { describeOversize } from '../description/oversize.ts'
import { chooseDefaultPolicy, SCALE_FACTORS } from '../description/scaling-choice.ts'
import { isSingleInstance } from '../description/single-instance.ts'
import { validateDescription } from '../description/validate-description.ts'
import { findNameConflict } from '../hosts/name-conflict.ts'
import { PARAMETERS } from '../keys/key-table.ts'
import { keepOrigin } from '../migrations/first-release.ts'
import type { ServiceDescription } from '../model/description.ts'
import type { PreviousToken, TokenError, TokenRecord } from '../model/token.ts'
import { findPlatformWarnings } from '../platforms/check-platform.ts'
import { findSecretsProblems } from '../platforms/secrets-problems.ts'
import { pickParameters } from '../request/discover-service.ts'
import { refuseOtherWriter } from '../tokens/object-token.ts'
import { tokenEtag } from '../tokens/token-etag.ts'
import { SYSTEM_METADATA } from '../tokens/token-metadata.ts'
import { tokenError } from '../tokens/token-name.ts'
import { editableKeys, pickEditable, readSystemMetadata, truncateHistory } from '../tokens/token-record.ts'
import { canonicalJson, type JsonObject, ownValue } from '../values/json.ts'
import { refuseEndedAssets } from '../versions/asset-versions.ts'
import { refuseMigration } from '../versions/migration-under-tags.ts'
import { checkHostOwnership, type HostLookup } from './host-ownership.ts'
import { type CompletedBody, implySingleInstance } from './imply-single-instance.ts'
import { findUnmetCondition, type Preconditions } from './preconditions.ts'
import { protectKeptPaths } from './protect-kept-paths.ts'
import { keepTags } from './tag-write.ts'
import { authorizeTokenPost, refuseStranger } from './token-authorization.ts'
import { validateTokenBody } from './validate-token-body.ts'

export interface TokenPostInput extends Preconditions, HostLookup {
  /** The name, from `chooseTokenNameForPost`. */
  readonly token: string
  /** The stored record, even if it is marked as deleted. */
  readonly existing: TokenRecord | undefined
  /** The request body, as returned by `parseTokenBody`. */
  readonly body: JsonObject
  /** Query parameter `update-mode`: absent or `admin`. */
  readonly updateMode?: string | undefined
  /**
   * True when a user retries a withdrawn version. The token is then written even if it is unchanged, and the write
   * replaces the stored version instead of adding one, so that retries do not push good versions out of the history.
   */
  readonly isRetry?: boolean
  /** True if the body restores a version that the token has had, even one that has left its history. */
  readonly isRollback?: boolean
  /** True if the body is only checked for a trial, which need not run its release step. */
  readonly isTrial?: boolean
  /** The uid of the Kubernetes object from which the write comes. The API never sets it. */
  readonly objectUid?: string
  /** The request's `Host`, which determines the token's cluster. */
  readonly host?: string | undefined
  /** The requester's principal. */
  readonly requester: string
  readonly nowMs: Millis
  /** Counts an owner's live tokens. Called only for new tokens. */
  readonly countLiveTokens: (owner: string) => number
  readonly entitlements: Entitlements
  readonly config: ServicesConfig
}

/** The outcome of a token write. Unless it is a no-op, store `record` if `existing` is still the stored record. */
export interface TokenPostDecision {
  readonly kind: 'created' | 'updated' | 'no-op'
  readonly record: TokenRecord
  readonly etag: string
  readonly message: string
  /** Value of `x-waiter-operation-result`. */
  readonly operationResult: 'token-created' | 'token-updated' | 'token-no-op'
  /** The response body. */
  readonly body: {
    readonly message: string
    readonly 'service-description': ServiceDescription
    /**
     * Warnings about keys that have no effect, and parameters that need another token or a header. Absent if there are
     * none.
     */
    readonly warnings?: readonly string[]
  }
}

const SPLIT_WITH_SINGLE_INSTANCE =
  'traffic-split would run this version beside the previous one, which has single-instance. Set single-instance: false in a write of its own first.'

/** Decides a `POST /token` in this order: mode, writer, keys, validation, authorization, version, no-op. */
export function decideTokenPost(given: TokenPostInput): Result<TokenPostDecision, TokenError> {
  const live = given.existing?.deleted === true ? undefined : given.existing
  const { body, warnings, problems = [] } = completeBody(given, live)
  const input = withObjectOfRetry({ ...given, body })
  const { updateMode, config } = input
  if (updateMode !== undefined && updateMode !== 'admin') {
    return err(tokenError(400, 'Invalid update-mode', { 'update-mode': updateMode.slice(0, 64), supported: ['admin'] }))
  }
  const isAdminMode = updateMode === 'admin'
  const otherWriter = refuseOtherWriter(input.token, input.existing, input.objectUid)
  if (otherWriter !== undefined) return err(otherWriter)
  const keyProblem = findKeyProblem(input, isAdminMode)
  if (keyProblem !== undefined) return err(withValueProblems(keyProblem, input))
  const system = readSystemMetadata(isAdminMode ? input.body : {}, config.token.historyLengthMax)
  if (!system.ok) return system
  const isDeletion = system.value.deleted === true
  const validated = isDeletion ? ok(withoutInvalid(input.body, config)) : validateTokenBody(input.body, config)
  if (!validated.ok) return err(explainHiddenValues(validated.error, input, live))
  const user = input.entitlements.nameOf(input.requester)
  const owner = chooseOwner(validated.value, live, user)
  const edited: JsonObject = { ...validated.value, owner }
  const refusal = authorizeTokenPost({ ...input, live, edited, owner, isAdminMode })
  if (refusal !== undefined) return err(refusal)
  const unmet = findUnmetCondition(input, {
    token: input.token,
    etag: input.existing && tokenEtag(input.existing),
    isPresent: live !== undefined,
  })
  if (unmet !== undefined) return err(unmet)
  const written: PreviousToken = { ...edited, ...keepSecrets(live, owner) }
  const changeProblems = [...problems, ...findChangeProblems(live, written, input)]
  if (changeProblems.length > 0) return err(tokenError(400, changeProblems.join('\n'), { token: input.token }))
  const conflict = findConflict(input, live, owner)
  if (conflict !== undefined) return err(conflict)
  const hostWarnings = isDeletion ? ok([]) : checkHostOwnership({ ...input, live, edited, owner, isAdminMode })
  if (!hostWarnings.ok) return hostWarnings
  const cluster = chooseCluster(input)
  const wakes = judgeWakes(input, live, owner)
  if (wakes !== 'confirmed-now' && !isAdminMode && !input.isRetry && live?.cluster === cluster && isSame(live, edited))
    return ok(describe('no-op', live, input, warnings))
  const history = chooseHistory(input, system.value.previous)
  const record = {
    ...written,
    ...(input.objectUid === undefined ? {} : { 'kubernetes-object': input.objectUid }),
    cluster,
    // Write `deleted: false`, whose absence marks a token of release 0.1.0. A copy from another cluster or a backup
    // keeps the field as it is.
    ...(isCopy(input.body, isAdminMode) ? {} : { deleted: false }),
    'last-update-time': input.nowMs,
    'last-update-user': user,
    root: input.existing?.root ?? config.clusterName,
    ...system.value,
    ...(history === undefined ? {} : { previous: history }),
  } as TokenRecord
  const marked = withWakesMark({ ...record, ...keepTags(input.existing, record) }, wakes !== 'unconfirmed', input)
  const migration = findMigration(input, live, marked)
  if (migration !== undefined) return err(tokenError(409, migration, { token: input.token }))
  return ok(describe(live === undefined ? 'created' : 'updated', marked, input, [...warnings, ...hostWarnings.value]))
}

/** Checks only a new token's name against other host names. Writes in admin mode are exempt, because they copy tokens. */
function findConflict(input: TokenPostInput, live: TokenRecord | undefined, owner: string): TokenError | undefined {
  const { token, config, updateMode } = input
  if (live !== undefined || updateMode === 'admin') return undefined
  return findNameConflict({ token, owner }, input.findNamed(token), config)
}

/** The plan of an object knows which tags stay, an administrator's write copies a token, and a rollback brings no new step. */
function findMigration(input: TokenPostInput, live: TokenRecord | undefined, record: TokenRecord): string | undefined {
  const { token, config, objectUid, updateMode, isTrial, isRollback } = input
  if (live === undefined || objectUid !== undefined || updateMode === 'admin' || isTrial || isRollback) return undefined
  return refuseMigration(record, { token, record, rollout: undefined, config }, live)
}

/** An administrator's write and a retry store what they are given. */
function completeBody(
  { body, updateMode, isRetry, config }: TokenPostInput,
  live: TokenRecord | undefined,
): CompletedBody {
  if (updateMode !== undefined || isRetry) return { body, warnings: [] }
  return implySingleInstance(protectKeptPaths(body, live), live, config)
}

/** A copy confirms nothing. Its own history decides. */
function withWakesMark(record: TokenRecord, isConfirmed: boolean, input: TokenPostInput): TokenRecord {
  return isCopy(input.body, input.updateMode === 'admin') ? record : markWakes(record, isConfirmed, input.entitlements)
}

/** Says whether the token's `wakes` counts after this write (rule Z12). */
function judgeWakes(
  { requester, entitlements, isRetry, objectUid }: TokenPostInput,
  live: TokenRecord | undefined,
  owner: string,
): 'confirmed' | 'confirmed-now' | 'unconfirmed' {
  if (objectUid !== undefined || (live?.owner === owner && isWakesConfirmed(live, entitlements))) return 'confirmed'
  return !isRetry && entitlements.mayManageToken(requester, owner) ? 'confirmed-now' : 'unconfirmed'
}

/**
 * A stranger who reads a token and writes it back sends hidden values, but the real obstacle is the token's owner. The
 * status stays 400, as in earlier releases.
 */
function explainHiddenValues(invalid: TokenError, input: TokenPostInput, live: TokenRecord | undefined): TokenError {
  if (live === undefined || !invalid.message.includes(HIDDEN)) return invalid
  const message = refuseStranger(input, live)?.message
  if (message === undefined) return invalid
  return { ...invalid, message, details: { ...invalid.details, 'friendly-error-message': message } }
}

/** A retry changes nothing that an object manages, so it is written in the object's name and for the object's cluster. */
function withObjectOfRetry(input: TokenPostInput): TokenPostInput {
  const { existing, isRetry, body } = input
  const objectUid = existing?.['kubernetes-object']
  if (!isRetry || objectUid === undefined || existing?.deleted === true || !isSame(existing!, body)) return input
  return { ...input, objectUid, host: undefined }
}

/** Returns the key that links a token to its secrets. A new owner does not get them. */
function keepSecrets(live: TokenRecord | undefined, owner: string): Pick<TokenRecord, 'secrets-id'> {
  const id = live?.owner === owner ? live['secrets-id'] : undefined
  return id === undefined ? {} : { 'secrets-id': id }
}

/** Returns a sentence for each reason why a valid body does not suit the token that it would replace. */
function findChangeProblems(
  live: TokenRecord | undefined,
  written: PreviousToken,
  { token, config, updateMode, objectUid }: TokenPostInput,
): readonly string[] {
  // A copy or an object may name versions that this cluster has never had.
  const ended = live && updateMode === undefined && objectUid === undefined && refuseEndedAssets(token, live, written)
  if (ended) return [ended]
  const isSplit = (written['traffic-split']?.percent ?? 100) < 100
  if (live !== undefined && isSingleInstance(live) && isSplit) return [SPLIT_WITH_SINGLE_INSTANCE]
  return written['secrets-id'] === undefined ? [] : findSecretsProblems(written, config)
}

/** @param given the history that an administrator sent */
function chooseHistory(input: TokenPostInput, given: PreviousToken | undefined): PreviousToken | undefined {
  const { body, existing, isRetry, config } = input
  const previous = Object.hasOwn(body, 'previous') ? given : existing
  const kept = isRetry ? (previous?.previous ?? truncateHistory(previous, 0)) : previous
  const history = truncateHistory(kept, config.token.historyLengthMax)
  // An administrator's write, such as one by the token syncer, may replace the history.
  return keepOrigin(history, existing)
}

/** Reports bad values together with a bad key, so that the user can fix both at once. */
function withValueProblems(keyProblem: TokenError, { body, config }: TokenPostInput): TokenError {
  const validated = validateTokenBody(body, config)
  if (validated.ok) return keyProblem
  const { message, details } = validated.error
  return tokenError(400, `${keyProblem.message}\n${message}`, { ...details, ...keyProblem.details })
}

function isCopy(body: JsonObject, isAdminMode: boolean): boolean {
  return isAdminMode && Object.hasOwn(body, 'last-update-time')
}

function findKeyProblem(input: TokenPostInput, isAdminMode: boolean): TokenError | undefined {
  const { body, token, existing } = input
  const editable = editableKeys()
  const keys = Object.keys(body).filter(key => key !== 'token')
  const unsupported = keys.filter(key => !editable.includes(key) && !SYSTEM_METADATA.some(name => name === key))
  if (unsupported.length > 0) {
    const shown = unsupported.slice(0, 10).map(key => JSON.stringify(key.slice(0, 64)))
    return tokenError(400, `Unsupported key(s) in token: [${shown.join(', ')}]`, { token })
  }
  const needsParameters = existing?.deleted === true && !isAdminMode
  const isEmpty = needsParameters
    ? Object.keys(pickParameters(body as ServiceDescription)).length === 0
    : !keys.some(key => editable.includes(key))
  if (isEmpty) return tokenError(400, `No parameters provided for ${token}`, { token })
  // Ignore `cluster` and `deleted: false` instead of refusing them, because scripts write back a token as they have
  // read it, including these keys.
  const isIgnored = (name: string): boolean => name === 'cluster' || (name === 'deleted' && body.deleted === false)
  const system = isAdminMode ? undefined : SYSTEM_METADATA.find(name => Object.hasOwn(body, name) && !isIgnored(name))
  return system === undefined ? undefined : tokenError(400, `Cannot modify ${system} token metadata`, { token })
}

/** Drops the invalid keys of a deleted token that an administrator copies. Such a copy is never rejected as invalid. */
function withoutInvalid(body: JsonObject, config: ServicesConfig): JsonObject {
  const validated = validateTokenBody(body, config)
  if (validated.ok) return validated.value
  const kept: Record<string, unknown> = {}
  for (const key of editableKeys()) {
    const value = ownValue(body, key)
    if (value !== undefined && validateTokenBody({ [key]: value }, config).ok) kept[key] = value
  }
  return pickEditable(kept)
}

function chooseOwner(edited: JsonObject, live: TokenRecord | undefined, user: string): string {
  const said = edited.owner
  return typeof said === 'string' ? said : (live?.owner ?? user)
}

function chooseCluster({ host, config }: TokenPostInput): string {
  const name = (host ?? '').trim().replace(/:\d*$/, '').toLowerCase()
  const byHost = config.token.clusterByHost
  return Object.hasOwn(byHost, name) ? byHost[name]! : config.clusterName
}

function isSame(live: TokenRecord, edited: JsonObject): boolean {
  return canonicalJson(pickEditable(live as unknown as JsonObject)) === canonicalJson(edited)
}

function describe(
  kind: TokenPostDecision['kind'],
  record: TokenRecord,
  { token, body, config }: TokenPostInput,
  earlierWarnings: readonly string[],
): TokenPostDecision {
  const { platforms = ['process'] } = config
  const message = kind === 'no-op' ? `No changes detected for ${token}` : `Successfully ${kind} ${token}`
  const description = pickParameters(record)
  const warnings = PARAMETERS.filter(({ name, hasNoEffect }) => hasNoEffect && description[name] !== undefined).map(
    ({ name, about }) => `${name} has no effect. ${about.replaceAll('`', '')}`,
  )
  warnings.push(...earlierWarnings, ...findPlatformWarnings(description, config))
  if (description.scheduler !== undefined && !platforms.includes(description.scheduler))
    warnings.push(`scheduler has no effect. No platform has this name; use one of: ${platforms.join(', ')}.`)
  if (Object.hasOwn(body, 'cluster') && body.cluster !== record.cluster)
    warnings.push(
      `cluster has no effect. The token belongs to ${record.cluster}; only a write with update-mode=admin can name another cluster.`,
    )
  if (record['always-on'] === true && (record['idle-timeout-mins'] ?? 0) > 0)
    warnings.push('idle-timeout-mins does not stop the service of this token, because the token has always-on.')
  const alone = validateDescription({ ...description }, { config, missingRequiredAllowed: true })
  if (!alone.ok)
    warnings.push(...alone.error.problems.map(({ message }) => `This token does not work alone. ${message}.`))
  // Without a fixed run-as-user, the service runs as whoever sends the request, which is most likely the owner.
  const { 'run-as-user': user = '*', ...merged } = mergeDefaults(description, config)
  if (description['session-idle-secs'] !== undefined && merged.affinity === undefined)
    warnings.push('session-idle-secs has no effect without affinity. Set affinity, or use keep-warm-secs instead.')
  const factor = SCALE_FACTORS.find(name => description[name] !== undefined)
  const policy = merged['scaling-policy'] ?? chooseDefaultPolicy(description, config)
  if (factor !== undefined && policy === 'adaptive')
    warnings.push(`${factor} has no effect with the scaling policy adaptive. To use it, set scaling-policy: waiter.`)
  const oversize = describeOversize(merged, user === '*' ? record.owner : user, config.resourceLimits)
  if (oversize !== undefined) warnings.push(oversize)
  return {
    kind,
    record,
    etag: tokenEtag(record),
    message,
    operationResult: `token-${kind}`,
    body: { message, 'service-description': description, ...(warnings.length > 0 ? { warnings } : {}) },
  }
}

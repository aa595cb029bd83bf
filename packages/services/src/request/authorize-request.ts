import { err, ok, type Result } from '@waiter/base'
import type { Entitlements } from '../access/entitlements.ts'
import { actsAsOwner, findUnsharedKey } from '../access/env-access.ts'
import { mayChangeToken } from '../access/permissions.ts'
import type { PinnedVersion } from '../description/pinned-version.ts'
import type { TokenRecord } from '../model/token.ts'
import { findVersion, isOpenVersion } from '../tokens/addressed-version.ts'
import type { DescriptionSource, Discovery } from '../tokens/discovery.ts'
import type { Descriptor, DescriptorError } from './descriptor.ts'

const ADMINISTRATOR_ADVICE =
  'To name another user in x-waiter-run-as-user, set entitlement-config.simple.administrators-act-for-others.'

/** Checks that the requester may start and use this service. A refusal is a 403 with the reason. */
export function authorizeRequest(
  descriptor: Pick<Descriptor, 'isAuthenticationDisabled' | 'isPreauthorized' | 'effective'> &
    Partial<Pick<Descriptor, 'runAsUserSource' | 'discovery'>>,
  requester: string | undefined,
  entitlements: Entitlements,
): Result<undefined, DescriptorError> {
  if (descriptor.isAuthenticationDisabled) return ok(undefined)
  const user = requester === undefined ? undefined : entitlements.nameOf(requester)
  const { discovery } = descriptor
  if (discovery?.version?.found !== undefined && !isOpenVersion(discovery.version.found)) {
    const { record } = discovery.records[0]!
    if (!isManager(requester, record, entitlements))
      return err(closedVersion(user, discovery.records[0]!.token, discovery.version.selector))
    // The login was needed only for that check, because everybody may call the token itself.
    if (record.authentication === 'disabled') return ok(undefined)
  }
  const runAsUser = descriptor.effective['run-as-user']
  const permittedUser = descriptor.effective['permitted-user']
  const right = descriptor.runAsUserSource === 'header' ? 'mayChooseUser' : 'mayRunAs'
  const mayRun = descriptor.isPreauthorized || (requester !== undefined && entitlements[right](requester, runAsUser))
  if (!mayRun) {
    const advice =
      requester !== undefined && entitlements.mayAdminister(requester) ? { advice: ADMINISTRATOR_ADVICE } : {}
    return err(cannotRun(user, runAsUser, advice))
  }
  if (permittedUser !== '*' && permittedUser !== user) return err(notPermitted(user, permittedUser))
  const refusal = discovery && refuseSources(discovery, requester, entitlements)
  return refusal === undefined ? ok(undefined) : err(refusal)
}

function refuseSources(
  discovery: Discovery,
  requester: string | undefined,
  entitlements: Entitlements,
): DescriptorError | undefined {
  for (const source of discovery.sources) {
    const refusal =
      refuseSource(source, requester, entitlements) ??
      refuseCopy(source, requester, entitlements) ??
      refuseFormerUser(source, requester, entitlements)
    if (refusal !== undefined) return refusal
  }
  const version = findVersionSource(discovery)
  return version && refuseCopy(version, requester, entitlements)
}

/**
 * A token's service that is named by its id still gets the token's data and its present secrets. So the token, as it is
 * at present, must run as the same user and admit the requester, unless the requester manages it.
 */
function refuseFormerUser(
  { description, tokens = [] }: DescriptionSource,
  requester: string | undefined,
  entitlements: Entitlements,
): DescriptorError | undefined {
  const isRevoked = (record: TokenRecord): boolean => {
    if (isManager(requester, record, entitlements)) return false
    if (![undefined, '*', description['run-as-user']].includes(record['run-as-user'])) return true
    return refuseSource({ description: record, owner: record.owner }, requester, entitlements) !== undefined
  }
  if (!tokens.some(isRevoked)) return undefined
  return forbidden(
    'The token of this service has changed its users, so only those who manage it may use this version',
    {
      'authenticated-user': requester === undefined ? undefined : entitlements.nameOf(requester),
    },
  )
}

/** A version that a request names has its own variables and code, but the present token says as whom it runs. */
function findVersionSource({ version, records }: Discovery): DescriptionSource | undefined {
  if (version?.found === undefined || records[0]!.record['run-as-user'] !== undefined) return undefined
  const { owner, editor } = records[0]!.record
  const { 'run-as-user': _user, editor: _editor, ...write } = version.found.write
  return { description: { ...write, ...(editor !== undefined && { editor }) }, owner }
}

/**
 * Checks a call that reaches a pinned service without an address, as that of an asynchronous request's status does.
 *
 * @param record the service's token as it is at present
 */
export function authorizePinned(
  { token, id }: PinnedVersion,
  record: TokenRecord | undefined,
  requester: string | undefined,
  entitlements: Entitlements,
): Result<undefined, DescriptorError> {
  const version = record && findVersion(record, id)
  const isOpen = version !== undefined && (version.isLatest || isOpenVersion(version))
  if (isOpen || (record !== undefined && isManager(requester, record, entitlements))) return ok(undefined)
  return err(closedVersion(requester === undefined ? undefined : entitlements.nameOf(requester), token, id))
}

function isManager(requester: string | undefined, record: TokenRecord, entitlements: Entitlements): boolean {
  return requester !== undefined && mayChangeToken(requester, record, entitlements)
}

/**
 * Checks the requester against the users that one token permits. Each token is checked separately, because headers and
 * other tokens can override those users in the merged description. Only the token's owner is exempt; its editor and
 * administrators are not.
 */
function refuseSource(
  source: DescriptionSource,
  requester: string | undefined,
  entitlements: Entitlements,
): DescriptorError | undefined {
  if (actsAsOwner(requester, source, entitlements)) return undefined
  const user = requester === undefined ? undefined : entitlements.nameOf(requester)
  const { 'permitted-user': permittedUser, 'run-as-user': runAsUser = '*' } = source.description
  if (permittedUser === undefined) {
    const mayRun = runAsUser === '*' || (requester !== undefined && entitlements.mayRunAs(requester, runAsUser))
    return mayRun ? undefined : cannotRun(user, runAsUser)
  }
  return permittedUser === '*' || permittedUser === user ? undefined : notPermitted(user, permittedUser)
}

/** Refuses a copy of a token under the requester's account if it would reveal what the token hides (rule U10). */
function refuseCopy(
  source: DescriptionSource,
  requester: string | undefined,
  entitlements: Entitlements,
): DescriptorError | undefined {
  const key = findUnsharedKey(requester, source, entitlements)
  if (key === undefined) return undefined
  const message =
    `A token of ${source.owner} has ${key} but no run-as-user, so it would run as you and reveal its ${key}. ` +
    `Its owner can add "run-as-user: ${source.owner}" and a permitted-user to share one service, ` +
    `or "run-as-user: '*'" to give each caller a copy with these values`
  return forbidden(message, {
    'authenticated-user': requester === undefined ? undefined : entitlements.nameOf(requester),
  })
}

function cannotRun(user: string | undefined, runAsUser: string, advice: object = {}): DescriptorError {
  return forbidden('Authenticated user cannot run service', {
    ...advice,
    'authenticated-user': user,
    'run-as-user': runAsUser,
  })
}

function notPermitted(user: string | undefined, permittedUser: string | undefined): DescriptorError {
  return forbidden("This user isn't allowed to invoke this service", {
    'authenticated-user': user,
    'permitted-user': permittedUser,
  })
}

function closedVersion(user: string | undefined, token: string, selector: string): DescriptorError {
  const message = `Only those who manage ${token} may use its version ${selector}. An open tag would let the token's callers use it`
  return forbidden(message, { 'authenticated-user': user })
}

function forbidden(message: string, details: Readonly<Record<string, unknown>>): DescriptorError {
  return { kind: 'forbidden', status: 403, message, errorClass: 'waiter.ServiceForbidden', details }
}

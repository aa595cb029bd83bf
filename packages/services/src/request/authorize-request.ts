import { err, ok, type Result } from '@waiter/base'
import type { Entitlements } from '../access/entitlements.ts'
import { actsAsOwner } from '../access/env-access.ts'
import type { DescriptionSource } from '../tokens/discovery.ts'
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
  for (const source of descriptor.discovery?.sources ?? []) {
    const refusal = refuseSource(source, requester, entitlements)
    if (refusal !== undefined) return err(refusal)
  }
  return ok(undefined)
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

function forbidden(message: string, details: Readonly<Record<string, unknown>>): DescriptorError {
  return { kind: 'forbidden', status: 403, message, errorClass: 'waiter.ServiceForbidden', details }
}

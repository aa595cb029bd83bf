import { err, ok, type Result } from '@waiter/base'
import type { Descriptor, DescriptorError } from '../request/descriptor.ts'
import type { Entitlements } from './entitlements.ts'

/** May the requester start and use this service? Refusals are 403 with the reason. */
export function authorizeRequest(
  descriptor: Pick<Descriptor, 'isAuthenticationDisabled' | 'isPreauthorized' | 'effective'> &
    Partial<Pick<Descriptor, 'runAsUserSource'>>,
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
    return err(
      forbidden('Authenticated user cannot run service', { 'authenticated-user': user, 'run-as-user': runAsUser }),
    )
  }
  if (permittedUser !== '*' && permittedUser !== user) {
    return err(
      forbidden("This user isn't allowed to invoke this service", {
        'authenticated-user': user,
        'permitted-user': permittedUser,
      }),
    )
  }
  return ok(undefined)
}

function forbidden(message: string, details: Readonly<Record<string, unknown>>): DescriptorError {
  return { kind: 'forbidden', status: 403, message, errorClass: 'waiter.ServiceForbidden', details }
}

import { type Authentication, type Authenticator, unauthorized } from './authenticator.ts'
import type { IdentityFactory } from './client/identity.ts'
import { PROOF } from './login-proof.ts'

const SCHEME = 'SingleUser '

/**
 * Authenticates every request as the same user. To test clients, a request can force a rejection with `authorization:
 * SingleUser unauthorized` (or `forbidden`), or with `x-waiter-single-user`.
 */
export function createOneUser(principal: string, createIdentity: IdentityFactory): Authenticator {
  const known: Authentication = {
    kind: 'known',
    identity: createIdentity(principal, 'single-user'),
    expiresAtMs: Number.POSITIVE_INFINITY,
    proof: PROOF.oneUser,
  }
  return {
    onlyPrincipal: principal,
    privateHeaders: [],
    holdsCredential: () => false,
    authenticate: ({ head }, headers) => {
      const authorization = head.get('authorization')
      const wish = authorization?.startsWith(SCHEME)
        ? authorization.slice(SCHEME.length).trim()
        : headers?.get('single-user')
      return wish === undefined ? known : refuse(wish)
    },
  }
}

function refuse(wish: string): Authentication {
  if (wish === 'unauthorized') return unauthorized('SingleUser')
  if (wish === 'forbidden') return { kind: 'refused', error: { status: 403, message: 'Forbidden' } }
  return {
    kind: 'refused',
    error: { status: 400, message: 'Unknown single-user mode: use unauthorized or forbidden' },
  }
}

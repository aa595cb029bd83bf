import type { Entitlements } from '@waiter/services'
import type { AuthenticatorSpec } from './authenticator-spec.ts'
import { keyProof, type Login, PROOF } from './login-proof.ts'

export interface LoginTestOptions {
  readonly authenticator: AuthenticatorSpec
  /** Whether users can log in through an identity provider. */
  readonly hasOpenId: boolean
  /**
   * The user as whom `one-user` mode authenticates every request. It is set even if another mode is configured now,
   * because cookies from that mode may still exist.
   */
  readonly oneUser: string | undefined
  readonly entitlements: Pick<Entitlements, 'mayAdminister'>
}

/**
 * Builds a check that a login cookie is still valid. A login ends when its API key, user or authentication method is
 * removed from the configuration.
 */
export function createLoginTest(options: LoginTestOptions): (login: Login) => boolean {
  const { authenticator, hasOpenId, oneUser, entitlements } = options
  const keys = authenticator.kind === 'api-keys' ? authenticator.keys : []
  const proofs = new Set(keys.map(({ principal, sha256 }) => `${keyProof(sha256)} ${principal}`))
  const holders = new Set(keys.map(({ principal }) => principal))

  /**
   * Decides whether to accept a cookie that does not record how its user authenticated. Such a cookie may come from
   * `one-user` mode, in which every client got a login cookie for the one configured user without any credentials.
   */
  const isSafeWithoutProof = ({ principal, hasWebToken }: Login): boolean => {
    if (hasWebToken) return hasOpenId
    if (principal === oneUser || entitlements.mayAdminister(principal)) return false
    return holders.has(principal) || authenticator.kind === 'trusted-header' || hasOpenId
  }

  return login => {
    const { principal, proof } = login
    switch (proof) {
      case undefined:
        return isSafeWithoutProof(login)
      case PROOF.oneUser:
        return authenticator.kind === 'one-user' && authenticator.principal === principal
      case PROOF.trustedHeader:
        return authenticator.kind === 'trusted-header'
      case PROOF.openId:
        return hasOpenId
      default:
        return proofs.has(`${proof} ${principal}`)
    }
  }
}

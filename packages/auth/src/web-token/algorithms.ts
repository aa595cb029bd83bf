import type { JWK } from 'jose'

/** The type or curve of the key for each algorithm. All are asymmetric, so a public key is never used as a secret. */
const KEY_KINDS = {
  EdDSA: 'Ed25519',
  Ed25519: 'Ed25519',
  ES256: 'P-256',
  ES384: 'P-384',
  ES512: 'P-521',
  PS256: 'RSA',
  PS384: 'RSA',
  PS512: 'RSA',
  RS256: 'RSA',
  RS384: 'RSA',
  RS512: 'RSA',
} as const

export type TokenAlgorithm = keyof typeof KEY_KINDS

export const TOKEN_ALGORITHMS: readonly TokenAlgorithm[] = Object.keys(KEY_KINDS) as TokenAlgorithm[]

/** Algorithms whose key is the client's secret, with their digests. Only logins use them, never bearer tokens. */
export const SECRET_ALGORITHMS: ReadonlyMap<string, string> = new Map([
  ['HS256', 'sha256'],
  ['HS384', 'sha384'],
  ['HS512', 'sha512'],
])

/** Returns the algorithms that a key may verify. A key with `alg` verifies only that one, whatever a token says. */
export function algorithmsOf({ kty, crv, use, alg }: JWK): readonly TokenAlgorithm[] {
  if (use !== undefined && use !== 'sig') return []
  const kind = kty === 'RSA' ? kty : crv
  const fitting = TOKEN_ALGORITHMS.filter(algorithm => KEY_KINDS[algorithm] === kind)
  // EdDSA and Ed25519 are two names of one algorithm.
  const isAnyFine = alg === undefined || (kind === 'Ed25519' && fitting.some(name => name === alg))
  return isAnyFine ? fitting : fitting.filter(name => name === alg)
}

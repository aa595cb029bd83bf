/** The fields of a login cookie that record how it was obtained. */
export interface Login {
  readonly principal: string
  /** How the user authenticated. Undefined for cookies issued by release 0.1.0. */
  readonly proof: string | undefined
  readonly hasWebToken: boolean
}

/** The names under which cookies record authentication methods. */
export const PROOF = { oneUser: 'one-user', trustedHeader: 'trusted-header', openId: 'open-id' } as const
/**
 * How many characters of an API key's SHA-256 a login cookie records: enough to tell keys apart, but too few to help
 * recover one.
 */
const DIGEST_CHARS = 16

export function keyProof(sha256: string): string {
  return `key ${sha256.slice(0, DIGEST_CHARS)}`
}

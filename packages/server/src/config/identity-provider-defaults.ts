// These defaults are separate from the schema, so that the control process can use them without loading zod.

/** The names of signing algorithms in the configuration and in web tokens. */
export const ALGORITHMS = {
  eddsa: 'EdDSA',
  ed25519: 'Ed25519',
  es256: 'ES256',
  es384: 'ES384',
  es512: 'ES512',
  ps256: 'PS256',
  ps384: 'PS384',
  ps512: 'PS512',
  rs256: 'RS256',
  rs384: 'RS384',
  rs512: 'RS512',
} as const
export const DEFAULT_ALGORITHMS = ['eddsa', 'rs256'] as const
export const DEFAULT_SCOPES = 'openid profile email'
/**
 * Matches email addresses (RFC 5322 §3.2.3), except those that contain `/`. Waiter takes all that follows a slash for the
 * domain. The range `^-~` covers the lowercase letters and seven symbols.
 */
export const DEFAULT_SUBJECT_PATTERN = "[A-Z0-9!#$%&'*+=?^-~.-]+@[a-zA-Z0-9.-]+"

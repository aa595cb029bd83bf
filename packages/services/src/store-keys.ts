/** The key prefixes of persistent records (`<prefix><name>`), which routers and leaders share. */
export const STORE_PREFIXES = {
  /** Token name → `TokenRecord`. */
  tokens: 'tokens/',
  /** Service id → `OverridesRecord`. */
  overrides: 'overrides/',
  /** Service id → `SuspensionRecord`. */
  suspensions: 'suspensions/',
  /** Token name → `RolloutRecord`. */
  rollouts: 'rollouts/',
  /** Token name → `WithdrawalRecord`: the withdrawals of the rollout record, in the format of earlier releases. */
  withdrawals: 'withdrawals/',
  /** Token name → `StatusPageRecord`. */
  statusPages: 'status-pages/',
  /** Token name → `SecretsRecord`. */
  secrets: 'secrets/',
  /** User name → `LoginsRecord`. */
  registryLogins: 'registry-logins/',
  /** Hash of token name and owner → `DataRecord`. */
  dataDirectories: 'data-directories/',
  /** Host name → `CertificateRecord` of `@waiter/acme`. */
  certificates: 'certificates/',
  /** Hash of an authority's directory URL → `AccountRecord` of `@waiter/acme`. */
  acmeAccounts: 'acme-accounts/',
} as const

/**
 * The key prefix of the records that list the tokens that have most recently taken a host name. Such a record is written
 * together with a token, and is not included in snapshots.
 */
export const TOKEN_GATE_PREFIX = 'token-gates/'

/** The key prefixes that clusters share if they keep their tokens in Redis. All other keys belong to one cluster. */
export const SHARED_PREFIXES: readonly string[] = [STORE_PREFIXES.tokens, TOKEN_GATE_PREFIX]

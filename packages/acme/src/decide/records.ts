import type { Millis } from '@waiter/base'

/** Everything that the cluster knows about one host name. Only the leader writes it. All times are wall-clock times. */
export interface CertificateRecord {
  readonly certificate?: StoredCertificate | undefined
  /** The order that is under way. A new leader resumes it. */
  readonly order?: StoredOrder | undefined
  /** The times of the latest attempts, oldest first. An attempt is one order, with at most one validation. */
  readonly attempts: readonly Millis[]
  /** The owner against whose weekly limit the name was counted, and when. */
  readonly admission?: Admission | undefined
  /** Why the last try gave no certificate. */
  readonly problem?: Problem | undefined
}

export interface Admission {
  readonly owner: string
  readonly atMs: Millis
}

/** A certificate as the authority issued it. */
export interface IssuedCertificate {
  /** The certificate and its chain, in PEM format. */
  readonly chain: string
  readonly notBeforeMs: Millis
  readonly notAfterMs: Millis
  /** The id by which the authority gives advice on the renewal (RFC 9773). */
  readonly id?: string | undefined
}

export interface StoredCertificate extends IssuedCertificate {
  readonly sealedKey: string
  /** The directory URL of the authority that issued it. */
  readonly directory: string
  readonly renewAtMs: Millis
  /** When the leader next asks the authority for advice on the renewal. */
  readonly askAtMs: Millis
}

export interface StoredOrder {
  readonly url: string
  /** The URL of the account that made the order. No other account can read it. */
  readonly account: string
  /** The key of the future certificate. */
  readonly sealedKey: string
  readonly challenge?: StoredChallenge | undefined
}

export type ChallengeType = 'http-01' | 'dns-01'

export interface StoredChallenge {
  readonly type: ChallengeType
  readonly token: string
  /** The body of the HTTP response, or the value of the TXT record. Both are public. */
  readonly answer: string
  /** The `revision` of the wish for which the DNS command has set the TXT record. */
  readonly presentedFor?: string
}

export interface Problem {
  /** The authority's error type, such as `rateLimited`, or one of Waiter's own, such as `no-address`. */
  readonly type: string
  readonly detail: string
  /** When problems of this type began. */
  readonly sinceMs: Millis
  /** The number of failed attempts since the last certificate. */
  readonly failures: number
  readonly retryAtMs: Millis
  /** The end of the authority's `Retry-After`, or 0. */
  readonly blockedUntilMs: Millis
  /** The directory URL of that authority. */
  readonly directory: string
  /** The `revision` of the wish that failed. */
  readonly revision: string
  /** The sets of addresses that the name has had since its tries began to fail. */
  readonly addresses?: readonly string[] | undefined
}

export interface AccountRecord {
  readonly sealedKey: string
  /** The account's URL, which is absent until the authority has confirmed the account. */
  readonly url?: string | undefined
  /** The contact address that the authority has. */
  readonly email?: string | undefined
  /** The times of the orders that count against the account's limit. */
  readonly ordersMs?: readonly Millis[]
}

export const EMPTY_RECORD: CertificateRecord = { attempts: [] }

export function parseRecord(text: string): CertificateRecord {
  return { ...EMPTY_RECORD, ...(JSON.parse(text) as Partial<CertificateRecord>) }
}

/**
 * - `pending`: the first order is under way.
 * - `failing`: there is no usable certificate, and the last try has failed.
 * - `renewal-failing`: the certificate still serves, but its renewal has failed or is overdue.
 * - `file`: a certificate file covers the name.
 * - `skipped`: Waiter orders no certificate for the name.
 */
export type CertificateState = 'valid' | 'pending' | 'failing' | 'renewal-failing' | 'file' | 'skipped'

/** The automatic certificate of one host name. Every user may read it. */
export interface CertificateStatus {
  readonly name: string
  readonly state: CertificateState
  readonly reason: string
  /** The type of the problem, such as `rateLimited`. It is null unless the state is one of the two failing ones. */
  readonly error: string | null
  readonly expires: string | null
  /** The time of the next try, or of the planned renewal. */
  readonly 'next-attempt': string | null
  /** The HTTPS address, if a certificate serves it. */
  readonly url: string | null
}

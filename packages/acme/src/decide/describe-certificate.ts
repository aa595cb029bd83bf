import type { Millis } from '@waiter/base'
import type { CertificateStatus } from '@waiter/status'
import type { CertificateRecord } from './records.ts'
import { computeFreeAttemptMs, computeLastRenewalMs } from './schedule.ts'
import type { Source } from './wanted-names.ts'

const NO_DATES = { error: null, expires: null, 'next-attempt': null }
const OVERDUE = 'The leader has not renewed the certificate. Check that it runs with the section acme.'
const UNREADABLE = 'This router cannot decrypt the key of the certificate. Give all hosts the same cluster secrets.'

/** A stored record as a router sees it. */
export interface SeenRecord extends CertificateRecord {
  /** True if the router can decrypt the key of the certificate. */
  readonly hasKey: boolean
}

/** Describes the certificate of a host name for users. */
export function describeCertificate(
  name: string,
  source: Source,
  record: SeenRecord | undefined,
  nowMs: Millis,
): Omit<CertificateStatus, 'url'> {
  if (source.kind === 'file') return { name, state: 'file', reason: 'A certificate file covers it.', ...NO_DATES }
  if (source.kind === 'skipped') return { name, state: 'skipped', reason: source.reason, ...NO_DATES }
  const { certificate, problem, hasKey = false } = record ?? {}
  const expires = certificate === undefined ? null : isoOf(certificate.notAfterMs)
  const isServed = certificate !== undefined && hasKey && nowMs < certificate.notAfterMs
  const trouble = { name, state: isServed ? 'renewal-failing' : 'failing', expires, 'next-attempt': null } as const
  if (record !== undefined && problem !== undefined) {
    const nextMs = Math.max(problem.retryAtMs, computeFreeAttemptMs(record))
    return { ...trouble, reason: problem.detail, error: problem.type, 'next-attempt': isoOf(nextMs) }
  }
  if (certificate === undefined) return { name, state: 'pending', reason: 'It is being ordered.', ...NO_DATES }
  if (!hasKey) return { ...trouble, reason: UNREADABLE, error: 'unreadable-key' }
  if (nowMs > computeLastRenewalMs(certificate)) return { ...trouble, reason: OVERDUE, error: 'overdue' }
  const reason = source.name === name ? 'It is valid.' : `The certificate of ${source.name} covers it.`
  return { name, state: 'valid', reason, error: null, expires, 'next-attempt': isoOf(certificate.renewAtMs) }
}

function isoOf(wallMs: Millis): string {
  return new Date(wallMs).toISOString()
}

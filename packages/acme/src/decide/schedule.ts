/** Decides when the leader orders, retries, renews and forgets a certificate. */
import { type BackoffLimits, computeRetryMs, DAY_MS, HOUR_MS, MINUTE_MS, type Millis } from '@waiter/base'
import type { Admission, CertificateRecord, IssuedCertificate, Problem, StoredCertificate } from './records.ts'

const WEEK_MS = 7 * DAY_MS

/** The most attempts for one name in an hour. Let's Encrypt allows five failed validations. */
export const ATTEMPTS_PER_HOUR_MAX = 4
/** An attempt is stored shortly before the authority sees it, so it counts for a little more than an hour. */
const ATTEMPT_COUNTS_MS = HOUR_MS + 2 * MINUTE_MS
/** The most orders of the account in three hours, which is the limit of Let's Encrypt. */
export const ACCOUNT_ORDERS_MAX = 300
/** Like an attempt, an order counts for a little longer than it does at the authority. */
const ORDER_COUNTS_MS = 3 * HOUR_MS + 2 * MINUTE_MS
/** How many of these orders a name must leave to others if it is new, and how many more if it has failed. */
const RESERVED_ORDERS = 50
/** The delays after a failed attempt. With jitter they run from a minute to a day. */
const FAILURE_RETRY: BackoffLimits = { firstMs: 2 * MINUTE_MS, maxMs: DAY_MS }
/** A problem that costs no attempt is checked again after a quarter of its age, within these limits. */
const WAIT_RETRY = { minMs: 5_000, maxMs: HOUR_MS }
/** How often the leader looks up a name that is in its back-off, to notice a new address. */
export const LOOK_UP_MS: Millis = 2 * MINUTE_MS
/** A name with more sets of addresses than this gets different ones all the time, so a new one means nothing. */
const ADDRESS_SETS_MAX = 16
const ADDRESS_SET_CHARS_MAX = 256
/** How often the leader asks for advice on a renewal, unless the authority names another interval. */
const ADVICE_MS = 6 * HOUR_MS

/** A name that should have a certificate. */
export interface Wish {
  /** The owner against whose limit the name counts. It is undefined if no limit applies. */
  readonly owner: string | undefined
  /** Changes when the token or the configuration does. Either may have fixed a problem, so the back-off then ends. */
  readonly revision: string
  /** The directory URL of the configured authority. */
  readonly directory: string
}

export type Step =
  | { readonly kind: 'order'; readonly wish: Wish }
  | { readonly kind: 'ask-advice'; readonly certificate: StoredCertificate }
  | { readonly kind: 'drop-order' | 'delete' }
  | { readonly kind: 'wait'; readonly untilMs: Millis }

/**
 * Returns the next step for a name.
 *
 * @param current the stored certificate, if its key can be decrypted and the configured authority has issued it
 */
export function decideStep(
  record: CertificateRecord,
  current: StoredCertificate | undefined,
  wish: Wish | undefined,
  nowMs: Millis,
): Step {
  if (wish === undefined) {
    if (record.order !== undefined) return { kind: 'drop-order' }
    const untilMs = computeKeepUntilMs(record)
    return untilMs <= nowMs ? { kind: 'delete' } : { kind: 'wait', untilMs }
  }
  if (current !== undefined && record.order === undefined && nowMs < current.renewAtMs)
    return current.askAtMs <= nowMs
      ? { kind: 'ask-advice', certificate: current }
      : { kind: 'wait', untilMs: Math.min(current.askAtMs, current.renewAtMs) }
  // The `Retry-After` of one authority does not hold for another.
  const problem = record.problem?.directory === wish.directory ? record.problem : undefined
  const backOffMs = problem?.revision === wish.revision ? problem.retryAtMs : (problem?.blockedUntilMs ?? 0)
  const untilMs = Math.max(backOffMs, computeFreeAttemptMs(record))
  return untilMs <= nowMs ? { kind: 'order', wish } : { kind: 'wait', untilMs }
}

/** Returns the time from which the hourly limit allows the next attempt. An order under way may always go on. */
export function computeFreeAttemptMs({ attempts, order }: CertificateRecord): Millis {
  const oldest = attempts.at(-ATTEMPTS_PER_HOUR_MAX)
  return oldest === undefined || order !== undefined ? 0 : oldest + ATTEMPT_COUNTS_MS
}

/**
 * Returns the times of the account's recent orders with one more for this name, or undefined if the name must wait.
 * New and failing names stop before the limit, so that they cannot block renewals.
 */
export function addAccountOrder(
  ordersMs: readonly Millis[],
  { certificate, problem }: CertificateRecord,
  nowMs: Millis,
): readonly Millis[] | undefined {
  const isRenewal = certificate !== undefined && nowMs < certificate.notAfterMs
  const hasFailed = problem !== undefined && problem.failures > 0
  const limit = ACCOUNT_ORDERS_MAX - (isRenewal ? 0 : RESERVED_ORDERS) - (hasFailed ? RESERVED_ORDERS : 0)
  const recent = ordersMs.filter(atMs => nowMs - atMs < ORDER_COUNTS_MS)
  return recent.length < limit ? [...recent, nowMs] : undefined
}

/** The record of an unused name stays while it has a certificate or counts for a limit, as its token may come back. */
function computeKeepUntilMs({ certificate, attempts, admission, problem }: CertificateRecord): Millis {
  return Math.max(
    certificate?.notAfterMs ?? 0,
    problem?.blockedUntilMs ?? 0,
    ...attempts.map(atMs => atMs + ATTEMPT_COUNTS_MS),
    admission === undefined ? 0 : admission.atMs + WEEK_MS,
  )
}

/** The reason why a try has failed. */
export interface Setback {
  readonly type: string
  readonly detail: string
  /** True if the leader only waits for something, such as a DNS record, and has used up none of the authority's limits. */
  readonly isWait: boolean
  readonly retryAfterMs?: Millis | undefined
}

/** Returns the problem to store after a setback, with the time of the next try. */
export function nextProblem(
  { problem: before, certificate, attempts }: CertificateRecord,
  { type, detail, isWait, retryAfterMs }: Setback,
  { revision, directory }: Wish,
  nowMs: Millis,
  random: () => number,
): Problem {
  const sinceMs = before?.type === type && before.revision === revision ? before.sinceMs : nowMs
  const failures = before?.failures ?? 0
  // A certificate that still serves must get several more tries before it expires.
  const leftMs = (certificate?.notAfterMs ?? 0) - nowMs
  const delayMs = isWait
    ? clamp((nowMs - sinceMs) / 4, WAIT_RETRY.minMs, WAIT_RETRY.maxMs)
    : clamp(computeRetryMs(FAILURE_RETRY, failures, random), MINUTE_MS, leftMs > 0 ? leftMs / 4 : DAY_MS)
  const blockedUntilMs = retryAfterMs === undefined ? 0 : nowMs + Math.min(retryAfterMs, WEEK_MS)
  // The back-off leaves one attempt of each hour to a new address or a changed token.
  const spareMs = isWait || leftMs > 0 ? undefined : attempts.at(1 - ATTEMPTS_PER_HOUR_MAX)
  const spareUntilMs = spareMs === undefined ? 0 : spareMs + ATTEMPT_COUNTS_MS
  const retryAtMs = Math.max(nowMs + Math.ceil(delayMs), blockedUntilMs, spareUntilMs)
  return {
    type,
    detail,
    sinceMs,
    failures: failures + (isWait ? 0 : 1),
    retryAtMs,
    blockedUntilMs,
    directory,
    revision,
    addresses: before?.addresses,
  }
}

/** Returns true if a new address of the name would bring its next try forward. */
export function awaitsAddress({ retryAtMs, blockedUntilMs, addresses = [] }: Problem, nowMs: Millis): boolean {
  return retryAtMs > Math.max(nowMs, blockedUntilMs) && addresses.length < ADDRESS_SETS_MAX
}

/** Adds the addresses of the name to its problem. Returns the same object if they are known, or if there are none. */
export function noteAddresses(problem: Problem, addresses: readonly string[]): Problem {
  const { addresses: known = [] } = problem
  const set = addresses.toSorted().join(' ').slice(0, ADDRESS_SET_CHARS_MAX)
  if (addresses.length === 0 || known.includes(set) || known.length >= ADDRESS_SETS_MAX) return problem
  return { ...problem, addresses: [...known, set] }
}

/**
 * Ends the back-off of a name that has a new address, and lets it begin again at a minute, because the authority may
 * see the old address for a little longer. Returns undefined if the address is not new.
 */
export function followAddresses(problem: Problem, addresses: readonly string[], nowMs: Millis): Problem | undefined {
  const noted = noteAddresses(problem, addresses)
  if (noted === problem) return undefined
  return { ...noted, failures: Math.min(problem.failures, 1), retryAtMs: Math.max(nowMs, problem.blockedUntilMs) }
}

/** Returns the time of a renewal without advice: at two thirds of the lifetime, or up to a thirtieth of it earlier. */
export function chooseRenewalMs({ notBeforeMs, notAfterMs }: IssuedCertificate, random: () => number): Millis {
  return Math.floor(notBeforeMs + (notAfterMs - notBeforeMs) * (2 / 3 - random() / 30))
}

/** The period in which the authority wants a certificate renewed (RFC 9773). */
export interface Advice {
  readonly startMs: Millis
  readonly endMs: Millis
  readonly retryAfterMs?: Millis | undefined
}

/** Moves the renewal into the advised period, and sets the time of the next question. */
export function followAdvice(
  certificate: StoredCertificate,
  advice: Advice | undefined,
  nowMs: Millis,
  random: () => number,
): StoredCertificate {
  const askAtMs = nowMs + clamp(advice?.retryAfterMs ?? ADVICE_MS, MINUTE_MS, DAY_MS)
  if (advice === undefined) return { ...certificate, askAtMs }
  const { startMs, endMs } = advice
  const isWithin = startMs <= certificate.renewAtMs && certificate.renewAtMs <= endMs
  const advisedMs = isWithin ? certificate.renewAtMs : Math.floor(startMs + (endMs - startMs) * random())
  return { ...certificate, askAtMs, renewAtMs: Math.min(advisedMs, computeLastRenewalMs(certificate)) }
}

/** Returns the latest time for a renewal, whatever the authority advises. A sixth of the lifetime is then left. */
export function computeLastRenewalMs({ notBeforeMs, notAfterMs }: IssuedCertificate): Millis {
  return Math.floor(notAfterMs - (notAfterMs - notBeforeMs) / 6)
}

/** Returns true if the owner has had fewer than `limit` new names in the last week. */
export function mayAdmit(admissions: Iterable<Admission>, owner: string, limit: number, nowMs: Millis): boolean {
  let count = 0
  for (const one of admissions) if (one.owner === owner && nowMs - one.atMs < WEEK_MS) count += 1
  return count < limit
}

/** `min` wins if it is above `max`. */
function clamp(value: number, min: number, max: number): number {
  return Math.max(min, Math.min(max, value))
}

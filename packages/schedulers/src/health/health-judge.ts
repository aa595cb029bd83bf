import type { Millis } from '@waiter/base'
import { judgeHealthStatus, type ServiceDefinition } from '@waiter/services'
import type { InstanceState } from '../scheduler.ts'
import type { ProbeResult } from './health-probe.ts'

/**
 * If health checks return the same HTTP status for this long, it is taken as the instance's normal response rather than
 * a temporary one during startup.
 */
const STEADY_MS = 1_000
/**
 * At most one failed health check of a starting instance is counted per this interval, because such an instance is
 * checked many times a second.
 */
const START_FAILURE_EVERY_MS = 1_000

/** One health check and its result. */
export interface HealthCheck {
  readonly result: ProbeResult
  readonly beganAtMs: Millis
  readonly endedAtMs: Millis
  /** Whether the instance has requests in flight that have not run suspiciously long. */
  readonly isBusy: boolean
  /** True if the instance has no health endpoint, but its front page works. It then need not repeat its status. */
  readonly isFrontPageFine?: boolean | undefined
}

/** The settings that determine how a health check is judged. They may change while an instance runs. */
type HealthRules = Pick<ServiceDefinition, 'effective' | 'statusPage'>

/**
 * Decides from health checks whether an instance is in service, and whether it must be replaced. Uses no clock or
 * network.
 */
export class HealthJudge {
  readonly #startedAtMs: Millis
  #state: InstanceState
  /**
   * Whether the instance has been accepted as healthy. If it has no health endpoint, the non-2xx responses that it
   * gives instead then count as passed checks.
   */
  #isAccepted: boolean
  #hasStatusPage = false
  /** The latest response status, and since when it has been unchanged. */
  #answer: { readonly status: number; readonly sinceMs: Millis } | undefined
  #failures = 0
  #countedAtMs: Millis = Number.NEGATIVE_INFINITY
  #isGivenUp = false

  constructor(startedAtMs: Millis, state: InstanceState) {
    this.#startedAtMs = startedAtMs
    this.#state = state
    this.#isAccepted = state !== 'starting'
  }

  get state(): InstanceState {
    return this.#state
  }

  /** Whether the instance must be replaced, because it failed too many consecutive checks after its grace period. */
  get isGivenUp(): boolean {
    return this.#isGivenUp
  }

  /**
   * Whether a starting instance responds but appears to have no health endpoint. It counts as healthy only once it has
   * returned the same HTTP status for long enough.
   */
  get isSettling(): boolean {
    return this.#state === 'starting' && this.#answer !== undefined
  }

  observe(check: HealthCheck, rules: HealthRules): void {
    if (this.#isPassed(check, rules)) {
      this.#state = 'healthy'
      this.#isAccepted = true
      this.#failures = 0
      this.#countedAtMs = Number.NEGATIVE_INFINITY
      return
    }
    if (check.isBusy && mayBeFull(check.result)) return
    if (this.#state === 'healthy') this.#state = 'unhealthy'
    this.#count(check, rules)
  }

  #isPassed({ result, endedAtMs, isFrontPageFine }: HealthCheck, { effective, statusPage }: HealthRules): boolean {
    const status = result.kind === 'response' ? result.status : undefined
    const known = this.#answer
    this.#answer = undefined
    if (status === undefined) return false
    const isMissingFine = statusPage !== undefined && !this.#hasStatusPage
    const verdict = judgeHealthStatus(status, { effective, ...(isMissingFine ? { statusPage } : {}) })
    if (status >= 200 && status < 300) this.#hasStatusPage = true
    if (verdict !== 'unsure') return verdict === 'passed'
    const sinceMs = known?.status === status ? known.sinceMs : endedAtMs
    this.#answer = { status, sinceMs }
    return this.#isAccepted || isFrontPageFine === true || endedAtMs - sinceMs >= STEADY_MS
  }

  /**
   * Counts a failure, at a limited rate, because starting and unhealthy instances are checked more often than usual.
   */
  #count({ beganAtMs, endedAtMs }: HealthCheck, { effective }: HealthRules): void {
    const graceMs = effective['grace-period-secs'] * 1_000
    if (graceMs === 0 || beganAtMs < this.#startedAtMs + graceMs) return
    const everyMs =
      this.#state === 'starting' ? START_FAILURE_EVERY_MS : effective['health-check-interval-secs'] * 1_000
    if (beganAtMs < this.#countedAtMs + everyMs) return
    this.#countedAtMs = beganAtMs
    // A failed check that lasted as long as several checks counts as several failures.
    this.#failures += Math.max(1, Math.floor((endedAtMs - beganAtMs) / everyMs))
    this.#isGivenUp = this.#failures >= effective['health-check-max-consecutive-failures']
  }
}

/** Returns true if the check may have waited behind requests, or was turned away for them. */
export function mayBeFull(result: ProbeResult): boolean {
  return result.kind === 'timeout' || (result.kind === 'response' && result.status === 429)
}

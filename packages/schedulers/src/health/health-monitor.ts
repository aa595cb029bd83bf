import type { CancelTimer, Clock, Millis } from '@waiter/base'
import {
  asksGrpcHealth,
  computeHealthCheckTarget,
  GRPC_HEALTH_PATH,
  type HealthCheckFinding,
  healthCheckHost,
  judgeHealthStatus,
  type ServiceDefinition,
} from '@waiter/services'
import type { InstanceFlag, InstanceState } from '../scheduler.ts'
import { isGrpcNotServing, NOT_SERVING_STATUS } from './grpc-health.ts'
import { HealthJudge, mayBeFull } from './health-judge.ts'
import { findListener, type ProbeResult, type ProbeTarget, probeHealth } from './health-probe.ts'

/** The delay before the first probe of a new process. No server starts listening faster than this. */
const FIRST_PROBE_MS = 2
/** The shortest probe interval while an instance starts. A refused probe costs up to 1 ms of CPU time. */
const STARTING_PROBE_MS_MIN = 4
/**
 * The shortest health probe interval just after a process is spawned. It is this short because a small server starts
 * listening within 10 ms.
 */
const EARLY_PROBE_MS_MIN = 1
const EARLY_MS = 40
/** The shortest probe interval while responses are not 2xx. It is longer because a status page may be expensive. */
const NOT_READY_PROBE_MS_MIN = 10
/**
 * The probe interval for a starting instance that appears to have no health endpoint. Such an instance counts as
 * healthy once it has returned the same HTTP status for a while.
 */
const SETTLING_PROBE_MS_MIN = 50
/**
 * The interval between health probes of a starting instance, as a fraction of the time since it started. For example,
 * after 10 s it is probed every 200 ms, so readiness is detected at most 2 % late.
 */
const PROBE_DISTANCE_PART = 0.02
/** With more starting instances than this, probes slow down so that they cannot saturate the machine. */
const FULL_RATE_STARTS_MAX = 8
/** The shortest interval between checks of an unhealthy instance. */
const RECOVERY_PROBE_MS_MIN = 250
/** The check interval for a healthy instance of an unused service, unless its description sets one. */
const RESTING_INTERVAL_MS = 60_000
/**
 * The health check interval of unused services grows by this much per instance on the host, so that hosts with many
 * instances check each one less often.
 */
const RESTING_INTERVAL_MS_EACH = 200
const RESTING_INTERVAL_MS_MAX = 300_000
/**
 * Staggers health checks by this much per instance when many are due at once: after Waiter adopts running instances, or
 * when an unused service gets requests again.
 */
const CROWD_DISTANCE_MS = 2
/**
 * The first health check interval after an instance becomes healthy is randomly shortened by up to this fraction, so
 * that instances that started together are not checked together.
 */
const FIRST_INTERVAL_CUT_MAX = 0.5
/** The initial timeout of a check during startup. It doubles after each timeout, to allow slow health pages. */
const ANSWER_MS_MIN = 1000
/** The timeout of a health check for an instance that has been healthy before. */
const ANSWER_MS_MAX = 5000
/**
 * A health check without a response is reported as late after this time, so that the instance can be marked as busy
 * before the check times out.
 */
const LATE_MS = 1000

/**
 * How long to wait for `$PORT0` to open after the health endpoint passes. The instance then counts as healthy anyway,
 * because a background worker may never open that port.
 */
const PORT_WAIT_MS = 5_000

const FRONT_PAGE = '/'
/** The statuses of a broken front page. Other ones may be intended, such as the 404 of an API. */
const BROKEN_STATUSES: ReadonlySet<number> = new Set([500, 502, 503, 504])

export interface HealthMonitorOptions {
  readonly rules: () => ServiceDefinition
  /** The addresses to probe, in order of preference. */
  readonly hosts: readonly string[]
  /** The port to which client requests are forwarded. */
  readonly port: number
  /**
   * The addresses and port of the health endpoint, if it is on a different port than the service itself. It may then
   * also listen on a different address.
   */
  readonly page: { readonly hosts: readonly string[]; readonly port: number } | undefined
  /** Whether a proxy accepts connections for an instance that may not listen yet, as for a published container port. */
  readonly isProxied?: (() => boolean) | undefined
  /** Whether the instance itself listens on `port`. If not, no check is sent, and an answer does not count. */
  readonly holdsPort?: (() => Promise<boolean>) | undefined
  readonly password: string
  readonly startedAtMs: Millis
  readonly clock: Clock
  /** Returns a random number in [0, 1). */
  readonly chance: () => number
  /** How many instances are starting now, this one included. */
  startingCount(): number
  /** How many instances run on this host, this one included. */
  runningCount(): number
  /** Whether the instance's service has been unused for a while and sets no check interval. */
  isResting(): boolean
  onReport(report: HealthReport): void
}

/** An instance's state after a health check. `flags` is cumulative: it includes the flags of all earlier reports. */
export interface HealthReport {
  readonly state: InstanceState
  /** True if the instance has failed too many consecutive checks and must be replaced. */
  readonly isGivenUp: boolean
  /** The address at which clients reach the service, or null if the check did not determine it. */
  readonly host: string | null
  readonly status: number | null
  readonly flags: readonly InstanceFlag[]
  readonly check: HealthCheckFinding
}

/** The result of a health check, with the state of the service's port. */
interface Checked {
  readonly result: ProbeResult
  readonly port: number
  readonly host: string | null
  /**
   * True if the health endpoint returned 2xx on its own port, but the service port has not accepted a connection yet.
   */
  readonly isPortClosed?: boolean
  /** The path that gave the result, if it is not the health endpoint. */
  readonly path?: string
  readonly isFrontPageFine?: boolean
}

/** Checks one instance for as long as it lives: quickly until it is healthy, then at the configured interval. */
export class HealthMonitor {
  readonly #options: HealthMonitorOptions
  readonly #judge: HealthJudge
  readonly #abort = new AbortController()
  readonly #flags: Set<InstanceFlag>
  #hosts: readonly string[]
  #pageHosts: readonly string[]
  #timeouts = 0
  /** Whether the service's port has accepted a connection. From then on, a check fails if it does not. */
  #hasListened = false
  #portAwaitedUntilMs: Millis | undefined
  #unhealthySinceMs: Millis
  #cancelTimer: CancelTimer | undefined
  #dueAtMs: Millis = 0
  /** When the last check ended. Negative infinity before the first check. */
  #checkedAtMs = Number.NEGATIVE_INFINITY
  #isSpread = false
  #isCheckWanted = false
  /** True if the last response of gRPC's health service was NOT_SERVING. */
  #isNotServing = false
  /** Until this time, check timeouts are ignored because the instance is busy with requests. */
  #busyUntilMs = Number.NEGATIVE_INFINITY

  constructor(options: HealthMonitorOptions, known: { state: InstanceState; flags: readonly InstanceFlag[] }) {
    this.#options = options
    this.#judge = new HealthJudge(options.startedAtMs, known.state)
    this.#hosts = options.hosts
    this.#pageHosts = options.page?.hosts ?? []
    this.#flags = new Set(known.flags)
    this.#unhealthySinceMs = options.clock.nowMs()
  }

  /** Starts checking a new instance. */
  start(): void {
    this.#schedule(FIRST_PROBE_MS)
  }

  /** Starts checking an instance that is already running. `place` is its index among those adopted with it. */
  resume(place: number): void {
    this.#schedule(place * CROWD_DISTANCE_MS)
  }

  stop(): void {
    this.#abort.abort()
    this.#cancelTimer?.()
  }

  /**
   * Restores the normal check interval, and checks immediately if a check is overdue. `place` is the instance's index
   * within its service.
   */
  wake(place: number): void {
    const nowMs = this.#options.clock.nowMs()
    const dueAtMs = Math.max(this.#checkedAtMs + this.#intervalMs(), nowMs + place * CROWD_DISTANCE_MS)
    if (this.#dueAtMs <= dueAtMs) return
    this.#cancelTimer?.()
    this.#schedule(dueAtMs - nowMs)
  }

  /** Checks at once, because the instance has closed its port. A check that is in progress is followed by another. */
  checkNow(): void {
    this.#isCheckWanted = true
    if (this.#dueAtMs === 0) return
    this.#cancelTimer?.()
    this.#schedule(0)
  }

  noteBusy(forMs: number): void {
    this.#busyUntilMs = this.#options.clock.nowMs() + forMs
  }

  #schedule(delayMs: number): void {
    if (this.#abort.signal.aborted) return
    this.#dueAtMs = this.#options.clock.nowMs() + delayMs
    this.#cancelTimer = this.#options.clock.schedule(delayMs, () => void this.#check())
  }

  async #check(): Promise<void> {
    this.#dueAtMs = 0 // a check is in progress
    this.#isCheckWanted = false
    const { clock } = this.#options
    const beganAtMs = clock.nowMs()
    const late = setTimeout(() => this.#reportLate(), LATE_MS)
    const { holdsPort } = this.#options
    const checked = await (holdsPort === undefined ? this.#probe() : this.#probeIfHeld(holdsPort))
    clearTimeout(late)
    if (this.#abort.signal.aborted) return
    const { result, isFrontPageFine } = checked
    const endedAtMs = clock.nowMs()
    this.#checkedAtMs = endedAtMs
    if (result.kind !== 'not-tried') {
      const wasHealthy = this.#judge.state === 'healthy'
      const isBusy = endedAtMs < this.#busyUntilMs
      if (!this.#awaitsPort(checked, endedAtMs))
        this.#judge.observe({ result, beganAtMs, endedAtMs, isBusy, isFrontPageFine }, this.#options.rules())
      if (result.kind === 'response' && !mayBeFull(result)) this.#busyUntilMs = Number.NEGATIVE_INFINITY
      if (wasHealthy && this.#judge.state !== 'healthy') this.#unhealthySinceMs = endedAtMs
      this.#learn(result)
      this.#report(checked)
    }
    this.#schedule(this.#isCheckWanted ? 0 : this.#chooseDelayMs(checked))
  }

  /** Whether the monitor is still waiting for the service port to open. Until then, checks neither pass nor fail. */
  #awaitsPort({ isPortClosed }: Checked, nowMs: Millis): boolean {
    if (!isPortClosed || this.#judge.state !== 'starting') return false
    this.#portAwaitedUntilMs ??= nowMs + PORT_WAIT_MS
    return nowMs < this.#portAwaitedUntilMs
  }

  async #probeIfHeld(holdsPort: () => Promise<boolean>): Promise<Checked> {
    const closed: Checked = { result: { kind: 'refused' }, port: this.#options.port, host: null }
    if (!(await holdsPort()) || this.#abort.signal.aborted) return closed
    const checked = await this.#probe()
    return (await holdsPort()) ? checked : closed
  }

  /**
   * Requests the health endpoint. If it has a separate port, also finds the address on which the service port listens.
   */
  async #probe(): Promise<Checked> {
    const { rules, port, page, password } = this.#options
    const { effective } = rules()
    const { signal } = this.#abort
    const { proto, url, isAuthenticated } = computeHealthCheckTarget(effective)
    const timeoutMs = this.#patienceMs()
    const asked = page ?? { port }
    const target = {
      hosts: page === undefined ? this.#hosts : this.#pageHosts,
      port: asked.port,
      proto,
      path: url,
      authority: healthCheckHost(effective, asked.port),
      authorization: isAuthenticated ? basicAuth(password) : undefined,
      timeoutMs,
    }
    const isProxied = this.#judge.state === 'starting' && this.#options.isProxied?.() === true
    const probed = await probeHealth(target, signal)
    const isClosed = isProxied && (probed.kind === 'hangup' || probed.kind === 'tls-error')
    const result: ProbeResult = isClosed ? { kind: 'refused' } : probed
    if (result.kind === 'response' && (await this.#saysNotServing(target, result))) {
      const host = page === undefined ? result.host : null
      return { result: { ...result, status: NOT_SERVING_STATUS }, port: asked.port, host, path: GRPC_HEALTH_PATH }
    }
    if (page === undefined) {
      const checked = { result, port, host: 'host' in result ? result.host : null }
      return this.#needsFrontPage(result) ? await this.#probeFrontPage(target, checked) : checked
    }
    if (result.kind !== 'response') return { result, port: page.port, host: null }
    const listener = await findListener({ hosts: this.#hosts, port, timeoutMs }, signal, isProxied)
    if (listener.kind === 'found') {
      this.#hasListened = true
      this.#pageHosts = [result.host]
      return { result, port: page.port, host: listener.host }
    }
    if (judgeHealthStatus(result.status, rules()) === 'failed') return { result, port: page.port, host: null }
    const isPortClosed =
      listener.kind === 'refused' && !this.#hasListened && result.status >= 200 && result.status < 300
    return { result: isPortClosed ? result : listener, port, host: null, isPortClosed }
  }

  /** Asks gRPC's health service after a check that would pass. While it does not respond, its last response holds. */
  async #saysNotServing(target: ProbeTarget, { host, status }: { host: string; status: number }): Promise<boolean> {
    const rules = this.#options.rules()
    if (!asksGrpcHealth(rules) || judgeHealthStatus(status, rules) === 'failed') return false
    const answer = await isGrpcNotServing({ ...target, hosts: [host], timeoutMs: ANSWER_MS_MAX }, this.#abort.signal)
    this.#isNotServing = answer ?? this.#isNotServing
    return this.#isNotServing
  }

  /** Whether this is the start of a release that has never been healthy, and that has no health endpoint. */
  #needsFrontPage(result: ProbeResult): boolean {
    const rules = this.#options.rules()
    if (rules.effective.release === undefined || this.#judge.state !== 'starting') return false
    return result.kind === 'response' && judgeHealthStatus(result.status, rules) === 'unsure'
  }

  /** Requests the front page, because a 404 for the health endpoint runs none of the application's own code. */
  async #probeFrontPage(target: ProbeTarget, checked: Checked): Promise<Checked> {
    const result = await probeHealth({ ...target, path: FRONT_PAGE, timeoutMs: ANSWER_MS_MAX }, this.#abort.signal)
    // A slow page, or one that waits for an event, is not broken.
    const isFine = result.kind === 'timeout' || (result.kind === 'response' && !BROKEN_STATUSES.has(result.status))
    return isFine ? { ...checked, isFrontPageFine: true } : { ...checked, result, path: FRONT_PAGE }
  }

  /**
   * Returns the check timeout. It is shorter during startup, when the instance may not be accepting connections yet.
   */
  #patienceMs(): number {
    if (this.#judge.state !== 'starting') return ANSWER_MS_MAX
    return Math.min(ANSWER_MS_MIN * 2 ** this.#timeouts, ANSWER_MS_MAX)
  }

  #learn(result: ProbeResult): void {
    if ('host' in result && result.host !== null) this.#flags.add('has-connected')
    if (result.kind === 'response') this.#flags.add('has-responded')
    if (result.kind === 'timeout') this.#flags.add('timeout-exception')
    if (result.kind === 'hangup') this.#flags.add('hangup-exception')
    if (result.kind === 'tls-error') this.#flags.add('ssl-exception')
    this.#timeouts = result.kind === 'timeout' ? this.#timeouts + 1 : 0
  }

  /** Reports that a check of a previously healthy instance is slow. It does not count as a failure yet. */
  #reportLate(): void {
    if (this.#judge.state === 'starting' || this.#abort.signal.aborted) return
    const { port, page } = this.#options
    this.#report({ result: { kind: 'timeout', host: null }, port: page?.port ?? port, host: null })
  }

  #report({ result, port, host, isPortClosed, path }: Checked): void {
    if (result.kind === 'not-tried') return
    const { state, isGivenUp } = this.#judge
    if (state === 'healthy' && host !== null) this.#hosts = [host] // the address that clients are sent to
    const status = result.kind === 'response' ? result.status : null
    const problem = result.kind === 'response' ? null : result.kind
    const found = isPortClosed ? { status: null, problem: 'refused' as const } : { status, problem }
    const check = { path: path ?? this.#options.rules().effective['health-check-url'], port, ...found }
    this.#options.onReport({ state, isGivenUp, host, status, flags: [...this.#flags], check })
  }

  #chooseDelayMs({ result, isPortClosed }: Checked): number {
    const { clock, startedAtMs } = this.#options
    const intervalMs = this.#intervalMs()
    // Keep probing often: the service port may still open, possibly on a different address than the assigned one.
    const isWatched = isPortClosed && (clock.nowMs() - startedAtMs) * PROBE_DISTANCE_PART < intervalMs
    if (this.#judge.state === 'healthy' && !isWatched) return this.#chooseHealthyDelayMs(intervalMs)
    const isStarting = this.#judge.state === 'starting'
    const waitedMs = clock.nowMs() - (isStarting ? startedAtMs : this.#unhealthySinceMs)
    const floorMs = isStarting ? this.#startingFloorMs(result, waitedMs) : RECOVERY_PROBE_MS_MIN
    return Math.min(Math.max(waitedMs * PROBE_DISTANCE_PART, floorMs), intervalMs)
  }

  #chooseHealthyDelayMs(intervalMs: number): number {
    const delayMs = this.#options.isResting() ? Math.max(intervalMs, this.#restingIntervalMs()) : intervalMs
    if (this.#isSpread) return delayMs
    this.#isSpread = true
    return delayMs * (1 - FIRST_INTERVAL_CUT_MAX * this.#options.chance())
  }

  #restingIntervalMs(): number {
    const crowdMs = this.#options.runningCount() * RESTING_INTERVAL_MS_EACH
    return Math.min(Math.max(RESTING_INTERVAL_MS, crowdMs), RESTING_INTERVAL_MS_MAX)
  }

  #intervalMs(): number {
    return this.#options.rules().effective['health-check-interval-secs'] * 1000
  }

  #startingFloorMs(result: ProbeResult, waitedMs: number): number {
    const crowding = Math.max(1, this.#options.startingCount() / FULL_RATE_STARTS_MAX)
    if (this.#judge.isSettling) return SETTLING_PROBE_MS_MIN * crowding
    const refusedFloorMs = waitedMs < EARLY_MS ? EARLY_PROBE_MS_MIN : STARTING_PROBE_MS_MIN
    return (result.kind === 'refused' ? refusedFloorMs : NOT_READY_PROBE_MS_MIN) * crowding
  }
}

function basicAuth(password: string): string {
  return `Basic ${Buffer.from(`waiter:${password}`).toString('base64')}`
}

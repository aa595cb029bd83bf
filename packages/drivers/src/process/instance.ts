import { isDeepStrictEqual } from 'node:util'
import { type CancelTimer, type Clock, type Logger, MIB, type Millis, momentOf } from '@waiter/base'
import type { InstanceRecord, StandbyRecord } from '@waiter/schedulers'
import {
  computeStopGraceMs,
  describeExit,
  describeGivenUp,
  HealthMonitor,
  type HealthReport,
  isSameHealth,
} from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'
import type { Cgroups } from './cgroups.ts'
import { ForegroundCheck } from './foreground-check.ts'
import type { HostUsage } from './host-usage.ts'
import { chooseInspectionDelayMs } from './inspect-start.ts'
import type { InstanceShell } from './instance-shell.ts'
import { type LastWords, readLastWords } from './log-files.ts'
import type { Members } from './members.ts'
import { MemoryGrowth } from './memory-growth.ts'
import type { PortFilter } from './port-filter.ts'
import type { PortPool } from './port-pool.ts'
import type { Exit } from './spawn/spawn-shell.ts'
import type { StartAdditions } from './start-steps.ts'
import type { StateFiles } from './state-files.ts'
import type { Turns } from './turns.ts'
import { describeOveruse, type Ending, type Workload, type WorkloadExit } from './workload.ts'

/** The context that all instances of a scheduler share. */
export interface InstanceContext {
  readonly clock: Clock
  readonly log: Logger
  readonly members: Members
  readonly shell: InstanceShell
  /** Null if instances run without cgroups. */
  readonly cgroups: Cgroups | null
  readonly ports: PortPool
  /** Null if the ports of processes stay open. */
  readonly portFilter: PortFilter | null
  readonly launchTurns: Turns
  readonly files: StateFiles
  readonly usage: HostUsage
  readonly bootId: string
  /** The only address at which other hosts reach instances. Undefined if no other host needs to. */
  readonly advertise: string | undefined
  password(id: string): string
  startingCount(): number
  /** Returns the number of running instances across all services on this host. */
  runningCount(): number
  /** Returns a random number in [0, 1). */
  chance(): number
  /** Whether the instance's service has been unused for a while. */
  isResting(instance: Instance): boolean
  /**
   * True if the scheduler is closed or another one owns the directory. Then no signal may be sent and no file written.
   */
  isClosed(): boolean
  /** Called when the instance's record has changed. */
  onChange(instance: Instance): void
  /** Called when the instance fails, so that a replacement can start. */
  onFailure(instance: Instance): void
  /** Called when all processes of the instance have exited. */
  onFinish(instance: Instance): void
}

/** The parameters of one instance. */
export interface InstanceSetup {
  readonly definition: ServiceDefinition
  readonly record: InstanceRecord
  readonly sandbox: string
  readonly workload: Workload
  /** The number of consecutive failures of the service when this instance started. */
  readonly streak: number
  readonly findChangedData?: StartAdditions['findChangedData']
}

const NO_WORDS: LastWords = { stderrTail: '' }

/** Manages the health checks, the record and the termination of one instance, which is a process or a container. */
export class Instance {
  setup: InstanceSetup
  readonly workload: Workload
  record: InstanceRecord
  readonly memoryGrowth: MemoryGrowth = new MemoryGrowth()
  readonly #context: InstanceContext
  readonly #health: HealthMonitor
  readonly #finished = Promise.withResolvers<void>()
  /** When the instance became healthy, by the monotonic clock. */
  #healthySinceMs: Millis | undefined
  #exit: Exit | null = null
  #ending: Ending | null = null
  #isKilled = false
  #isGone = false
  #cancelInspection: CancelTimer | undefined

  constructor(context: InstanceContext, setup: InstanceSetup) {
    this.#context = context
    this.setup = setup
    this.record = setup.record
    this.workload = setup.workload
    const { healthyAtMs } = this.record
    if (healthyAtMs !== null) this.#healthySinceMs = momentOf(healthyAtMs, context.clock)
    this.#health = this.#createMonitor()
  }

  /** Whether the instance is running and should keep running. */
  get isActive(): boolean {
    return this.#ending === null
  }

  /** Whether the instance is ending, but may still have processes. It still counts towards `max-instances`. */
  get isStopping(): boolean {
    return this.#ending !== null && !this.#isGone
  }

  /** Whether the instance is stopping although nobody asked for that, so that it must be replaced. */
  get isFailing(): boolean {
    return this.isStopping && !this.#isKilled
  }

  /** How long the instance has been in service. */
  get healthyMs(): number {
    return this.#healthySinceMs === undefined ? 0 : this.#context.clock.nowMs() - this.#healthySinceMs
  }

  /** Resolves when all processes of the instance have exited. */
  get finished(): Promise<void> {
    return this.#finished.promise
  }

  /** The time from SIGTERM to SIGKILL. */
  get #stopGraceMs(): number {
    return computeStopGraceMs(this.setup.definition.effective)
  }

  /**
   * Starts monitoring the workload. If several running instances are adopted after a restart of Waiter, `place` is this
   * one's index among them, which staggers their health checks.
   */
  start(place = 0): void {
    this.workload.portGuard?.watch({
      onClosed: () => this.#health.checkNow(),
      onForeign: () => {
        const message = `Port ${this.record.port} is held by another program, or by one whose files Waiter may not read`
        this.#stopAsFailed({ state: 'failed', message })
      },
    })
    this.workload.watch({
      onRunning: isAdopted => (isAdopted ? this.#health.resume(place) : this.#health.start()),
      onExit: exit => this.#onExit(exit),
    })
    if (this.record.healthyAtMs === null) this.#scheduleInspection(0)
  }

  /** Applies changed overrides to future health checks. */
  redefine(definition: ServiceDefinition): void {
    this.setup = { ...this.setup, definition }
  }

  /** Releases the workload without stopping it. Another scheduler object may adopt it. */
  detach(): void {
    this.#stopWatching()
    this.workload.detach()
    this.#finished.resolve()
  }

  /** Stops the instance on request. Repeated calls wait for the first one to finish. */
  kill(reason: string, graceMs: number): Promise<void> {
    if (this.#ending !== null) return this.finished
    this.#isKilled = true
    this.#stop({ state: 'killed', message: reason }, graceMs)
    return this.finished
  }

  /** Stops the instance as failed, for example after failed health checks. */
  #stopAsFailed(ending: Ending, graceMs = this.#stopGraceMs): void {
    if (this.#ending !== null || this.#context.isClosed()) return
    this.#stop(ending, graceMs)
    this.#context.onFailure(this)
  }

  /** Takes a reading of the instance's memory, and tells the leader if it has grown near its limit. */
  noteMemory(usedBytes: number): void {
    const limitMb = this.setup.definition.effective.mem
    if (this.#ending !== null || this.#context.isClosed()) return
    if (!this.memoryGrowth.observe(usedBytes, limitMb * MIB, this.healthyMs)) return
    this.record = { ...this.record, nearMemory: { usedMb: Math.ceil(usedBytes / MIB), limitMb } }
    this.#context.onChange(this)
  }

  /** Kills the instance without a grace period, in which it would only use more memory. */
  endForMemory(usedBytes: number): void {
    this.#stopAsFailed(describeOveruse(usedBytes, this.setup.definition.effective.mem), 0)
  }

  /** Puts the instance on standby, updates its figures there, or returns it to service. */
  setStandby(standby: StandbyRecord | undefined): void {
    const { standby: before, ...rest } = this.record
    this.record = standby === undefined ? rest : { ...rest, standby }
    if (standby?.note !== before?.note) this.#write(false)
    this.#context.onChange(this)
  }

  /** Restores the normal health check interval, because the service is in use again. */
  noteUse(place: number): void {
    this.#health.wake(place)
  }

  /** Ignores health check timeouts for `forMs`, because the instance is busy with requests. */
  noteBusy(forMs: number): void {
    this.#health.noteBusy(forMs)
  }

  #createMonitor(): HealthMonitor {
    const { effective, id } = this.setup.definition
    const { record } = this
    const pagePort = [record.port, ...record.extraPorts][effective['health-check-port-index']] ?? record.port
    const hosts = this.workload.listProbedHosts(record)
    const { portGuard } = this.workload
    const foreground = new ForegroundCheck({
      clock: this.#context.clock,
      listensApart: () => this.workload.listensApart?.(this.record.port),
      isStarting: () => this.#isStarting,
      onReport: report => this.#onHealth(report),
    })
    return new HealthMonitor(
      {
        rules: () => this.setup.definition,
        hosts: hosts.service,
        port: record.port,
        isProxied: hosts.isProxied,
        holdsPort: portGuard && (() => portGuard.holds().catch(() => false)),
        page: pagePort === record.port ? undefined : { hosts: hosts.page, port: pagePort },
        password: this.#context.password(id),
        startedAtMs: momentOf(record.startedAtMs, this.#context.clock),
        clock: this.#context.clock,
        chance: () => this.#context.chance(),
        startingCount: () => this.#context.startingCount(),
        runningCount: () => this.#context.runningCount(),
        isResting: () => this.#context.isResting(this),
        onReport: report => foreground.screen(report, this.setup.definition),
      },
      { state: record.state, flags: record.flags },
    )
  }

  #giveUp(): void {
    const { effective } = this.setup.definition
    const ending = describeGivenUp(effective, this.record.healthyAtMs !== null)
    if (this.record.healthyAtMs !== null) {
      this.#stopAsFailed(ending)
      return
    }
    const { advertise } = this.#context
    const isProcess = effective.image === undefined
    const isUnheard = isProcess && advertise !== undefined && !this.record.flags.includes('has-connected')
    const hint = isUnheard ? `; nothing accepts connections at ${advertise}: does it listen on $HOST?` : ''
    const message = ending.message + hint
    const { serviceId, instanceId } = this.record
    const advice = 'if it needs longer to start, raise grace-period-secs'
    this.#context.log.warn({ serviceId, instanceId, reason: message }, `an instance did not start in time; ${advice}`)
    this.#stopAsFailed({ ...ending, message })
  }

  /** Periodically diagnoses why the instance is not healthy yet. */
  #scheduleInspection(inspections: number): void {
    this.#cancelInspection = this.#context.clock.schedule(chooseInspectionDelayMs(inspections), () => {
      this.#inspect()
        .catch(cause => this.#context.log.warn({ cause: String(cause) }, 'cannot diagnose a slow instance start'))
        .finally(() => {
          if (this.#isStarting) this.#scheduleInspection(inspections + 1)
        })
    })
  }

  get #isStarting(): boolean {
    return this.#ending === null && this.record.healthyAtMs === null && !this.#context.isClosed()
  }

  async #inspect(): Promise<void> {
    if (!this.#isStarting) return
    const seen = await this.workload.inspect(this.record)
    if (!this.#isStarting) return
    const check = this.record.findings?.check
    const findings = check === undefined ? seen : { ...seen, check }
    if (isDeepStrictEqual(findings, this.record.findings ?? {})) return
    this.record = { ...this.record, findings }
    this.#context.onChange(this)
  }

  #onHealth(report: HealthReport): void {
    if (this.#ending !== null) return
    const isFirstPass = report.state === 'healthy' && this.record.healthyAtMs === null
    if (isFirstPass) {
      this.#cancelInspection?.()
      this.#healthySinceMs = this.#context.clock.nowMs()
    }
    const next: InstanceRecord = {
      ...this.record,
      state: report.state,
      host: report.host ?? this.record.host,
      healthCheckStatus: report.status,
      flags: report.flags,
      findings: isFirstPass ? { check: report.check } : { ...this.record.findings, check: report.check },
      healthyAtMs: isFirstPass ? this.#context.clock.wallMs() : this.record.healthyAtMs,
      ...(isFirstPass && this.#lookAtData(true)),
    }
    if (next.host !== this.record.host || !isSameHealth(this.record, next)) {
      const isWorthWriting = next.state !== this.record.state
      this.record = next
      // Report the change before writing the state file, because client requests may be waiting for this instance. The
      // file is only read after a crash of Waiter, and health is then checked again anyway.
      this.#context.onChange(this)
      if (isWorthWriting) this.#write(false)
    }
    if (report.isGivenUp) this.#giveUp()
  }

  /** The leader must learn the result together with the end of the start, so the look is not asynchronous. */
  #lookAtData(isHealthy: boolean): Pick<InstanceRecord, 'changedData'> {
    const { findChangedData } = this.setup
    try {
      return findChangedData === undefined ? {} : { changedData: findChangedData(isHealthy) }
    } catch (err) {
      this.#context.log.warn({ instanceId: this.record.instanceId, err }, 'cannot read a data directory')
      return {}
    }
  }

  #onExit(exit: WorkloadExit): void {
    if (this.#exit !== null || this.#context.isClosed()) return
    this.#exit = exit
    if (this.#ending !== null) return // on request: the stop in progress reports it
    const wasHealthy = this.record.healthyAtMs !== null
    this.#ending = exit.ending ?? explainExit(exit, wasHealthy)
    this.#stopWatching()
    if (exit.code !== 0) this.#fail()
    else void this.#lookBehind(wasHealthy).then(() => this.#fail())
  }

  /** Checks whether a command has left its server in the background. A server that has ended may leave helpers behind. */
  async #lookBehind(wasHealthy: boolean): Promise<void> {
    const { workload, record } = this
    const isInBackground = await (wasHealthy ? workload.listensApart?.(record.port) : workload.hasSurvivors())
    if (isInBackground !== true || this.#ending === null) return
    const message = 'Exited with code 0 and left its server in the background; keep the server in the foreground'
    this.#ending = { ...this.#ending, state: 'failed', findings: { isInBackground }, ...(wasHealthy && { message }) }
  }

  /** Handles an unexpected exit: reports it, has the instance replaced, and stops its remaining processes. */
  #fail(): void {
    if (this.#ending === null || this.#context.isClosed()) return
    this.#settle(this.#ending)
    this.#context.onFailure(this)
    this.#reap(this.#stopGraceMs)
  }

  #stop(ending: Ending, graceMs: number): void {
    this.#ending = ending
    this.#stopWatching()
    this.#reap(graceMs)
  }

  #stopWatching(): void {
    this.#health.stop()
    this.workload.portGuard?.stop()
    this.#cancelInspection?.()
  }

  /** Stops the remaining processes of the instance, then releases its ports. */
  #reap(graceMs: number): void {
    const stop = (): Promise<boolean> => this.workload.stop(graceMs, () => this.#reportForce(graceMs))
    const measured = this.#context.usage.measureLast(this)
    const stopped = measured === undefined ? stop() : measured.then(() => !this.#context.isClosed() && stop())
    stopped
      .then(isStopped => (isStopped ? this.#finish() : this.#finished.resolve()))
      .catch(cause => {
        const { instanceId } = this.record
        this.#context.log.error({ instanceId, cause: String(cause) }, 'stopping an instance failed')
        this.#finish()
      })
  }

  /** Warns that SIGKILL interrupted the instance's cleanup, unless the stop had no grace period. */
  #reportForce(graceMs: number): void {
    if (graceMs === 0) return
    const { serviceId, instanceId } = this.record
    const text = `It was still running ${graceMs / 1_000} s after SIGTERM and got SIGKILL; if it needs longer to stop, raise termination-grace-period-secs.`
    this.#context.log.warn(
      { serviceId, instanceId, reason: text },
      'an instance did not stop within its grace period; sending SIGKILL',
    )
    if (this.#ending?.state !== 'killed') return
    this.#ending = { ...this.#ending, message: `${this.#ending.message.replace(/\.$/, '')}. ${text}` }
  }

  #finish(): void {
    this.#isGone = true
    if (this.record.endedAtMs === null && this.#ending !== null) this.#settle(this.#ending)
    this.#context.usage.finish(this, this.setup.definition.effective.mem)
    const removal = this.workload.release(this.record)
    this.#context.onFinish(this)
    // Count the instance as finished only once its cgroup is removed, because a Waiter that is shutting down exits as
    // soon as its last instance has finished.
    this.#finished.resolve(removal)
  }

  /** Saves and reports the final state of the instance. */
  #settle(ending: Ending): void {
    this.#stopWatching()
    const { stdoutTail: _, ...findings } = this.record.findings ?? {}
    const { stderrTail, ...lastWords } = ending.state === 'failed' ? readLastWords(this.setup.sandbox) : NO_WORDS
    this.record = {
      ...this.record,
      state: ending.state,
      endedAtMs: this.#context.clock.wallMs(),
      exitCode: this.#exit?.code ?? null,
      message: ending.message,
      ...(ending.endCause && { endCause: ending.endCause }),
      flags: [...new Set([...this.record.flags, ...(ending.flags ?? [])])],
      stderrTail,
      findings: { ...findings, ...ending.findings, ...lastWords },
      ...(this.record.healthyAtMs === null && this.#lookAtData(false)),
    }
    this.#write(true)
    this.#context.onChange(this)
  }

  #write(hasEnded: boolean): void {
    // Another scheduler owns the instance now, and its state is newer.
    if (this.#context.isClosed()) return
    const { setup, record } = this
    const { files, bootId } = this.#context
    try {
      files.writeInstance({ bootId, ...this.workload.stored, hasEnded, definition: setup.definition, record })
    } catch (cause) {
      // The instance keeps running. After a crash, Waiter would only read a slightly older state file.
      this.#context.log.error(
        { instanceId: record.instanceId, cause: String(cause) },
        'cannot write the state file of an instance',
      )
    }
  }
}

function explainExit({ code, signal }: Exit, wasHealthy: boolean): Ending {
  if (signal !== null)
    return { state: 'failed', message: `Killed by signal ${signal}`, endCause: { kind: 'signal', signal } }
  if (code === null) return { state: 'failed', message: 'Exited; the exit code went to an earlier Waiter' }
  // Exit code 0 is not a failure if the instance has been healthy. If it never was, it counts as a failure, so that
  // waiting clients are told that the command exited instead of listening on its port.
  return describeExit({ exitCode: code }, wasHealthy)
}

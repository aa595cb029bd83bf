import { isDeepStrictEqual } from 'node:util'
import { type Millis, momentOf } from '@waiter/base'
import type { ServiceDefinition } from '@waiter/services'
import { HealthMonitor, type HealthMonitorOptions, type HealthReport } from '../health/health-monitor.ts'
import type { InstanceRecord } from '../scheduler.ts'
import {
  createRecord,
  describeExit,
  describeGivenUp,
  type Ending,
  type Exit,
  endRecord,
  type InstanceFacts,
  isSameHealth,
} from './instance-records.ts'

/** A driver's callbacks for the results of health checks. */
export interface InstanceHooks {
  /** Called when the instance passes its first health check. */
  onHealthy?(instance: RemoteInstance): void
  /**
   * Called when the instance has failed too many checks and is reported as failed. The driver must stop and replace it.
   */
  onGivenUp(instance: RemoteInstance): void
}

export interface RemoteInstanceOptions
  extends Pick<HealthMonitorOptions, 'clock' | 'password' | 'startingCount' | 'runningCount' | 'isResting'> {
  readonly hooks: InstanceHooks
  /**
   * The instance's index among the running instances that a new leader adopts, which staggers their health checks.
   * Undefined if the instance has just started.
   */
  readonly place: number | undefined
  definition(): ServiceDefinition
  onChange(record: InstanceRecord): void
}

/** An instance that a platform runs, with Waiter's own health checks. `Inventory.addRunning` creates it. */
export class RemoteInstance {
  readonly #options: RemoteInstanceOptions
  readonly #health: HealthMonitor
  #record: InstanceRecord
  #lastReport: HealthReport | undefined
  #isReady = true

  constructor(facts: InstanceFacts, options: RemoteInstanceOptions) {
    const { clock, place } = options
    this.#options = options
    this.#record = createRecord(facts)
    // Health checks slow down as an instance ages. Count a new instance's age from now, not from its reported start
    // time, which platforms may round to seconds.
    this.#health = this.#createMonitor(place === undefined ? clock.nowMs() : momentOf(facts.startedAtMs, clock))
    // Check immediately, because a platform reports an instance some time after it has started.
    this.#health.resume(place ?? 0)
  }

  get record(): InstanceRecord {
    return this.#record
  }

  get hasEnded(): boolean {
    return this.#record.endedAtMs !== null
  }

  noteUse(place: number): void {
    this.#health.wake(place)
  }

  /** Excuses health check timeouts of a busy instance, unless its host is unreachable. */
  noteBusy(forMs: number): void {
    if (this.#record.hostContact === undefined) this.#health.noteBusy(forMs)
  }

  /** Stops the checks. The instance keeps running. */
  detach(): void {
    this.#health.stop()
  }

  /** Reports whether the platform can reach the instance's host. Undefined means that it can. */
  setHostContact(contact: InstanceRecord['hostContact'], facts: Pick<InstanceRecord, 'isRemovable'> = {}): void {
    const { hostContact, isStillChecked: _checked, isRemovable: _removable, ...record } = this.#record
    if (this.hasEnded || hostContact === contact) return
    this.#record = contact === undefined ? record : { ...record, ...facts, hostContact: contact, isStillChecked: true }
    if (contact !== undefined) {
      this.#health.noteBusy(0)
      this.#health.wake(0)
    }
    this.#options.onChange(this.#record)
  }

  /** Reports whether the instance's host is due for maintenance. If so, the leader replaces the instance. */
  setHostDrains(drains: boolean): void {
    const { hostDrains = false, ...record } = this.#record
    if (this.hasEnded || hostDrains === drains) return
    this.#record = drains ? { ...record, hostDrains: true } : record
    this.#options.onChange(this.#record)
  }

  /** Reports what the instance keeps on standby. Undefined means that it is in service. */
  setStandby(standby: InstanceRecord['standby']): void {
    if (this.hasEnded || isDeepStrictEqual(this.#record.standby, standby)) return
    const { standby: _, ...record } = this.#record
    this.#record = standby === undefined ? record : { ...record, standby }
    this.#options.onChange(this.#record)
  }

  /** Reports whether the platform's own conditions are met. If not, the instance is not healthy whatever its checks say. */
  setReady(isReady: boolean): void {
    if (this.#isReady === isReady) return
    this.#isReady = isReady
    if (this.#lastReport !== undefined) this.#onHealth(this.#lastReport)
  }

  /** Reports that the instance's command has exited on its own. */
  exit(exit: Exit): void {
    this.end(describeExit(exit, this.#record.healthyAtMs !== null))
  }

  /** Reports that the instance was stopped on request. */
  stop(reason: string): void {
    this.end({ state: 'killed', message: reason })
  }

  /** Reports that the instance has ended. Only the first report has an effect. */
  end(ending: Ending): void {
    if (this.hasEnded) return
    this.#health.stop()
    this.#record = endRecord(this.#record, ending, this.#options.clock.wallMs())
    this.#options.onChange(this.#record)
  }

  #createMonitor(startedAtMs: Millis): HealthMonitor {
    const { host, port, extraPorts, state, flags } = this.#record
    const { definition } = this.#options
    const pagePort = [port, ...extraPorts][definition().effective['health-check-port-index']] ?? port
    const hosts = [host]
    return new HealthMonitor(
      {
        ...this.#options,
        rules: definition,
        hosts,
        port,
        page: pagePort === port ? undefined : { hosts, port: pagePort },
        startedAtMs,
        chance: Math.random,
        onReport: report => this.#onHealth(report),
      },
      { state, flags },
    )
  }

  #onHealth(report: HealthReport): void {
    if (this.hasEnded) return
    this.#lastReport = report
    const { host, status, flags, check, isGivenUp } = report
    const { clock, hooks, definition, onChange } = this.#options
    const before = this.#record
    const waiting = before.healthyAtMs === null ? 'starting' : 'unhealthy'
    const state = this.#isReady ? report.state : waiting
    const isFirstPass = state === 'healthy' && before.healthyAtMs === null
    const healthyAtMs = isFirstPass ? clock.wallMs() : before.healthyAtMs
    this.#record = { ...before, state, flags, healthCheckStatus: status, findings: { check }, healthyAtMs }
    if (isGivenUp) {
      // A connect timeout means that the host is dropping packets, so mark it as unreachable here. The platform may not
      // notice the problem before this instance is reported as ended.
      if (check.problem === 'timeout' && host === null) this.#record = { ...this.#record, hostContact: 'given-up' }
      this.end(describeGivenUp(definition().effective, healthyAtMs !== null))
      hooks.onGivenUp(this)
      return
    }
    if (!isSameHealth(before, this.#record)) onChange(this.#record)
    if (isFirstPass) hooks.onHealthy?.(this)
  }
}

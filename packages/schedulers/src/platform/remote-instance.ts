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
  /** The instance has passed its first health check. */
  onHealthy?(instance: RemoteInstance): void
  /** It has failed too many checks and is reported as failed. The driver must stop and replace it. */
  onGivenUp(instance: RemoteInstance): void
}

export interface RemoteInstanceOptions
  extends Pick<HealthMonitorOptions, 'timers' | 'password' | 'startingCount' | 'runningCount' | 'isResting'> {
  readonly hooks: InstanceHooks
  /** Its position among the instances that were adopted together. Undefined: it has just started. */
  readonly place: number | undefined
  definition(): ServiceDefinition
  onChange(record: InstanceRecord): void
}

/** An instance that a platform runs, with Waiter's own health checks. `Inventory.addRunning` creates it. */
export class RemoteInstance {
  readonly #options: RemoteInstanceOptions
  readonly #health: HealthMonitor
  #record: InstanceRecord

  constructor(facts: InstanceFacts, options: RemoteInstanceOptions) {
    const { timers, place } = options
    this.#options = options
    this.#record = createRecord(facts)
    // Checks slow down with an instance's age. A new one counts from now, because platforms may report whole seconds.
    this.#health = this.#createMonitor(place === undefined ? timers.nowMs() : momentOf(facts.startedAtMs, timers))
    // A platform reports an instance some time after its start, so the first check does not wait.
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

  /** On a lost host, running requests do not explain an unanswered health check. */
  noteBusy(forMs: number): void {
    if (this.#record.hostContact === undefined) this.#health.noteBusy(forMs)
  }

  /** Stops the checks. The instance keeps running. */
  detach(): void {
    this.#health.stop()
  }

  /** Reports whether the platform reaches the instance's host. Undefined: it does. */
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

  /** Reports whether its host is due for maintenance. The leader then replaces the instance. */
  setHostDrains(drains: boolean): void {
    const { hostDrains = false, ...record } = this.#record
    if (this.hasEnded || hostDrains === drains) return
    this.#record = drains ? { ...record, hostDrains: true } : record
    this.#options.onChange(this.#record)
  }

  /** Reports that its command has ended by itself. */
  exit(exit: Exit): void {
    this.end(describeExit(exit, this.#record.healthyAtMs !== null))
  }

  /** Reports that it was stopped on request. */
  stop(reason: string): void {
    this.end({ state: 'killed', message: reason })
  }

  /** Reports any end. Only the first report counts. */
  end(ending: Ending): void {
    if (this.hasEnded) return
    this.#health.stop()
    this.#record = endRecord(this.#record, ending, this.#options.timers.wallMs())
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

  #onHealth({ state, host, status, flags, check, isGivenUp }: HealthReport): void {
    if (this.hasEnded) return
    const { timers, hooks, definition, onChange } = this.#options
    const before = this.#record
    const isFirstPass = state === 'healthy' && before.healthyAtMs === null
    const healthyAtMs = isFirstPass ? timers.wallMs() : before.healthyAtMs
    this.#record = { ...before, state, flags, healthCheckStatus: status, findings: { check }, healthyAtMs }
    if (isGivenUp) {
      // Its host drops packets. The platform may notice that only after the instance has ended.
      if (check.problem === 'timeout' && host === null) this.#record = { ...this.#record, hostContact: 'given-up' }
      this.end(describeGivenUp(definition().effective, healthyAtMs !== null))
      hooks.onGivenUp(this)
      return
    }
    if (!isSameHealth(before, this.#record)) onChange(this.#record)
    if (isFirstPass) hooks.onHealthy?.(this)
  }
}

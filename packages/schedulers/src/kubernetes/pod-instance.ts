import { type Millis, momentOf, type ServiceId } from '@waiter/base'
import type { ServiceDefinition } from '@waiter/services'
import { HealthMonitor, type HealthReport } from '../health/health-monitor.ts'
import type { Timers } from '../timers.ts'
import type { InstanceFlag, InstanceRecord } from '../scheduler.ts'
import type { PodFacts, Run, RunEnd } from './read-pod.ts'
import { portsOf } from './pod-template.ts'

/** What all instances of a scheduler share. */
export interface PodInstanceContext {
  readonly timers: Timers
  definitionOf(id: ServiceId): ServiceDefinition
  passwordFor(id: ServiceId): string
  countRunning(): number
  countStarting(): number
  isResting(id: ServiceId): boolean
  /** The record changed. */
  onChange(instance: PodInstance): void
  /** It has passed its first health check. */
  onHealthy(instance: PodInstance): void
  /** It fails its health checks for good: it has ended for Waiter, and its pod is to be replaced. */
  onGivenUp(instance: PodInstance): void
}

/** One run of a pod's container, and Waiter's own health checks of it. */
export class PodInstance {
  readonly pod: PodFacts
  readonly run: Run
  record: InstanceRecord
  readonly #context: PodInstanceContext
  readonly #health: HealthMonitor

  /** @param place among instances that were found at the same time; undefined: it has started just now */
  constructor(context: PodInstanceContext, { pod, run, ip }: { pod: PodFacts; run: Run; ip: string }, place?: number) {
    this.#context = context
    this.pod = pod
    this.run = run
    this.record = createRecord(pod, run, ip, context.definitionOf(pod.serviceId))
    // The platform tells whole seconds: from its own time, checks of a new instance would begin too slowly.
    const { timers } = context
    this.#health = this.#createMonitor(place === undefined ? timers.nowMs() : momentOf(run.startedAtMs, timers))
    if (place === undefined) this.#health.start()
    else this.#health.resume(place)
  }

  get hasEnded(): boolean {
    return this.record.endedAtMs !== null
  }

  noteUse(place: number): void {
    this.#health.wake(place)
  }

  noteBusy(forMs: number): void {
    this.#health.noteBusy(forMs)
  }

  /** Stops the checks; the pod goes on. */
  detach(): void {
    this.#health.stop()
  }

  /** Its container has ended by itself. */
  exit(end: RunEnd): void {
    const { flags = [], ...changes } = describeExit(end, this.record.healthyAtMs !== null)
    this.#end({ ...changes, flags: [...this.record.flags, ...flags] }, end.atMs)
  }

  /** Its pod was told to end, or is gone. */
  stop(reason: string): void {
    this.#end({ state: 'killed', message: reason })
  }

  #end(changes: Partial<InstanceRecord>, atMs: Millis = this.#context.timers.wallMs()): void {
    if (this.hasEnded) return
    this.#health.stop()
    // The platform's times are whole seconds.
    this.record = { ...this.record, ...changes, endedAtMs: Math.max(atMs, this.record.startedAtMs) }
    this.#context.onChange(this)
  }

  #createMonitor(startedAtMs: Millis): HealthMonitor {
    const { host, port, extraPorts, serviceId, state, flags } = this.record
    const context = this.#context
    const pageIndex = context.definitionOf(serviceId).effective['health-check-port-index']
    const pagePort = [port, ...extraPorts][pageIndex] ?? port
    const hosts = [host]
    return new HealthMonitor(
      {
        rules: () => context.definitionOf(serviceId),
        hosts,
        port,
        page: pagePort === port ? undefined : { hosts, port: pagePort },
        password: context.passwordFor(serviceId),
        startedAtMs,
        timers: context.timers,
        chance: Math.random,
        startingCount: () => context.countStarting(),
        runningCount: () => context.countRunning(),
        isResting: () => context.isResting(serviceId),
        onReport: report => this.#onHealth(report),
      },
      { state, flags },
    )
  }

  #onHealth({ state, status, flags, check, isGivenUp }: HealthReport): void {
    if (this.hasEnded) return
    const before = this.record
    const isFirstPass = state === 'healthy' && before.healthyAtMs === null
    this.record = {
      ...before,
      ...{ state, flags },
      healthCheckStatus: status,
      findings: { check },
      healthyAtMs: isFirstPass ? this.#context.timers.wallMs() : before.healthyAtMs,
    }
    if (isGivenUp) {
      this.#end(this.#describeGivenUp())
      this.#context.onGivenUp(this)
      return
    }
    if (!isSameHealth(before, this.record)) this.#context.onChange(this)
    if (isFirstPass) this.#context.onHealthy(this)
  }

  #describeGivenUp(): Partial<InstanceRecord> {
    const { effective } = this.#context.definitionOf(this.record.serviceId)
    if (this.record.healthyAtMs !== null) {
      const count = effective['health-check-max-consecutive-failures']
      return { state: 'failed', message: `Failed ${count} health check${count === 1 ? '' : 's'} in a row` }
    }
    const flags: InstanceFlag[] = [...this.record.flags, 'never-passed-health-checks']
    return { state: 'failed', flags, message: `Exceeded grace period of ${effective['grace-period-secs']} seconds` }
  }
}

/** An instance as it is known before its first health check here. */
export function createRecord(pod: PodFacts, run: Run, host: string, definition: ServiceDefinition): InstanceRecord {
  const [port = 0, ...extraPorts] = portsOf(definition)
  const healthyAtMs = pod.healthy?.instanceId === run.instanceId ? pod.healthy.atMs : null
  return {
    instanceId: run.instanceId,
    serviceId: pod.serviceId,
    state: healthyAtMs === null ? 'starting' : 'healthy',
    ...{ host, port, extraPorts, healthyAtMs },
    startedAtMs: run.startedAtMs,
    endedAtMs: null,
    flags: [],
    exitCode: null,
    healthCheckStatus: null,
    message: null,
    stderrTail: '',
    logDirectory: null,
    extra: {
      'k8s/namespace': pod.namespace,
      'k8s/pod-name': pod.name,
      'k8s/node-name': pod.node,
      'k8s/restart-count': run.restarts,
    },
  }
}

/** What a container's end means. One that had served and ends in order is no failure, like a process. */
export function describeExit(end: RunEnd, wasHealthy: boolean): Partial<InstanceRecord> {
  const { exitCode, output, isOutOfMemory } = end
  if (isOutOfMemory)
    return {
      state: 'failed',
      exitCode,
      message: 'Exceeded allocated memory usage',
      flags: ['memory-limit-exceeded'],
      stderrTail: output,
    }
  const state = exitCode === 0 && wasHealthy ? 'killed' : 'failed'
  return { state, exitCode, message: `Exited with code ${exitCode}`, stderrTail: output }
}

function isSameHealth(a: InstanceRecord, b: InstanceRecord): boolean {
  return (
    a.state === b.state &&
    a.healthCheckStatus === b.healthCheckStatus &&
    a.findings?.check?.problem === b.findings?.check?.problem &&
    a.findings?.check?.port === b.findings?.check?.port &&
    a.flags.length === b.flags.length
  )
}

import { type Millis, WaiterError } from '@waiter/base'
import { schedulerError } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import { assertRunnable } from './assert-runnable.ts'
import type { ContainerRuntime } from './container-runtime.ts'
import { CpuFillWatch } from './cpu/cpu-fill-watch.ts'
import { type AdmittedStart, StartAdmission } from './cpu/start-admission.ts'
import type { Instance, InstanceContext } from './instance.ts'
import { launchContainer } from './launch-container.ts'
import { type Launch, launchInstance } from './launch-instance.ts'
import type { ResolvedProcessOptions } from './process-options.ts'
import { countActive, countMissing, type ServiceState, staysDown } from './service-state.ts'
import { runStartSteps, type StartAdditions, type StartStep } from './start-steps.ts'

/** The delay before retrying a launch that failed on this machine, for example for lack of ports or disk space. */
const LAUNCH_RETRY_MS = 1000
/** A shorter wait for a core is not reported. */
const WAIT_REPORTED_MS = 1000

/** The missing instances of a service, which wait for their turn. */
interface Wait {
  readonly sinceMs: Millis
  /** The result of the service's start steps. */
  readonly additions: StartAdditions
}

export interface LauncherHooks {
  /** Null on a host without an engine. */
  readonly containers: ContainerRuntime | null
  /** Whether the scheduler has stopped. */
  isClosed(): boolean
  /** Whether the scheduler still owns the data directory. */
  isOwner(): boolean
  onLaunched(service: ServiceState, instance: Instance): void
  /** Called when the reason why a service's instances cannot be launched changes, or when a launch succeeds again. */
  onProblemChange(service: ServiceState): void
}

/**
 * Launches the missing instances of services as the host has cores for them, at most `startsMax` at a time, and retries
 * failed launches. An instance exists only from its launch on, so its wait is no part of its start time or grace period.
 */
export class Launcher {
  readonly #context: InstanceContext
  readonly #options: ResolvedProcessOptions
  readonly #hooks: LauncherHooks
  readonly #launches = new Set<Promise<void>>()
  readonly #admission: StartAdmission<ServiceState>
  readonly #cpuFill: CpuFillWatch<ServiceState>
  readonly #unfinished = new Map<Instance, AdmittedStart>()
  /** In the order of their turns. */
  readonly #waiting = new Map<ServiceState, Wait>()
  /** The services whose start steps are running. */
  readonly #preparing = new Set<ServiceState>()

  constructor(context: InstanceContext, options: ResolvedProcessOptions, hooks: LauncherHooks) {
    this.#context = context
    this.#options = options
    this.#hooks = hooks
    this.#admission = new StartAdmission(options.clock, options.hostCpu, () => this.#launchWaiting())
    this.#cpuFill = new CpuFillWatch(options.clock, options.hostCpu, {
      listHealthy: ({ running }) =>
        [...running.values()].filter(({ record }) => record.state === 'healthy').map(({ workload }) => workload),
      report: (service, fillsCpu) => this.#report(service, 'filledCores', fillsCpu ? options.hostCpu.cores : 0),
    })
  }

  /** The number of instances that have not become healthy yet. */
  get startingCount(): number {
    return this.#unfinished.size
  }

  /** Resolves when the launches that are in progress at the time of the call have ended. */
  settled(): Promise<unknown> {
    return Promise.all(this.#launches)
  }

  stop(): void {
    this.#waiting.clear()
    this.#admission.stop()
    this.#cpuFill.stop()
  }

  /** Counts an instance of an earlier scheduler among the unfinished starts, if it is one. */
  adopt(service: ServiceState, instance: Instance): void {
    if (instance.record.state === 'starting') this.#follow(instance, this.#admission.admit(service, false))
  }

  /** Gives the core of an instance to the next start, if the instance is no longer starting. */
  noteChange(instance: Instance): void {
    if (instance.record.state === 'starting') return
    const start = this.#unfinished.get(instance)
    this.#unfinished.delete(instance)
    start?.end(instance.record.state === 'healthy')
  }

  /** Starts the missing instances, now or after the back-off, and drops those that are no longer wanted. */
  reconcile(service: ServiceState): void {
    if (this.#preparing.has(service) || !this.#checkDue(service)) return
    const steps = this.#options.startSteps.filter(step => step.appliesTo(service.definition))
    if (steps.length > 0) void this.#prepare(service, steps)
    else this.#enqueue(service, {})
  }

  /** Runs those start steps that bring a service's code to this host. */
  async prefetch(definition: ServiceDefinition): Promise<void> {
    const steps = this.#options.startSteps.filter(step => step.fetchesCode && step.appliesTo(definition))
    const identity = await this.#options.findIdentity(definition.effective['run-as-user'])
    await runStartSteps(steps, { definition, identity })
  }

  /** Whether the service should start an instance now. If not, it stops waiting for its turn. */
  #checkDue(service: ServiceState): boolean {
    const { clock, network } = this.#options
    if (!this.#hooks.isClosed() && service.deletion === undefined && countMissing(service, network === undefined) > 0) {
      const waitMs = service.startsFromMs - clock.nowMs()
      if (waitMs <= 0 && !staysDown(service, clock.nowMs())) return true
      service.cancelRetry?.()
      if (waitMs > 0) service.cancelRetry = clock.schedule(waitMs, () => this.reconcile(service))
    }
    this.#waiting.delete(service)
    this.#report(service, 'waitsForCpu', false)
    return false
  }

  async #prepare(service: ServiceState, steps: readonly StartStep[]): Promise<void> {
    const { definition } = service
    this.#preparing.add(service)
    try {
      const identity = await this.#options.findIdentity(definition.effective['run-as-user'])
      const prepared = await runStartSteps(steps, { definition, identity, isInstance: true })
      this.#preparing.delete(service)
      if (this.#checkDue(service)) this.#enqueue(service, prepared)
    } catch (cause) {
      this.#preparing.delete(service)
      // An event about a deleted service would make watchers list it again.
      if (service.deletion === undefined) this.#onLaunchFailed(service, cause)
      else this.#waiting.delete(service)
    }
  }

  #enqueue(service: ServiceState, additions: StartAdditions): void {
    const sinceMs = this.#waiting.get(service)?.sinceMs ?? this.#options.clock.nowMs()
    this.#waiting.set(service, { sinceMs, additions })
    this.#launchWaiting()
  }

  #launchWaiting(): void {
    const served = new Set<ServiceState>()
    while (this.#waiting.size > 0 && this.#launches.size < this.#options.startsMax) {
      const service = this.#admission.choose(this.#listReady(), { hasInstance, ownerOf })
      const wait = service && this.#waiting.get(service)
      if (service === undefined || wait === undefined) break
      if (!this.#checkDue(service)) continue
      this.#launch(service, wait.additions)
      this.#waiting.delete(service)
      this.#endTurnOf(ownerOf(service))
      if (this.#checkDue(service)) this.#waiting.set(service, wait)
      served.add(service)
    }
    const nowMs = this.#options.clock.nowMs()
    for (const [service, { sinceMs }] of this.#waiting)
      if (nowMs - sinceMs >= WAIT_REPORTED_MS && !this.#preparing.has(service))
        this.#report(service, 'waitsForCpu', true)
    // The result of start steps, such as the values of secrets, serves one batch only.
    for (const service of served)
      if (this.#options.startSteps.some(step => step.appliesTo(service.definition))) this.reconcile(service)
  }

  /** Moves an owner's waiting services behind those of the others. */
  #endTurnOf(owner: string): void {
    for (const [service, wait] of [...this.#waiting])
      if (ownerOf(service) === owner && this.#waiting.delete(service)) this.#waiting.set(service, wait)
  }

  *#listReady(): Generator<ServiceState> {
    for (const service of this.#waiting.keys()) if (!this.#preparing.has(service)) yield service
  }

  #report<Fact extends 'waitsForCpu' | 'filledCores'>(
    service: ServiceState,
    fact: Fact,
    value: ServiceState[Fact],
  ): void {
    if (service[fact] === value) return
    service[fact] = value
    if (!this.#hooks.isClosed() && service.deletion === undefined) this.#hooks.onProblemChange(service)
  }

  #launch(service: ServiceState, additions: StartAdditions): void {
    const start = this.#admission.admit(service, !hasInstance(service))
    if (hasInstance(service)) this.#cpuFill.noteGrowth(service)
    service.pending += 1
    const launch = this.#tryLaunch(service, additions, start).then(isLaunched => {
      this.#launches.delete(launch)
      if (!isLaunched) start.end(false)
      this.#launchWaiting()
    })
    this.#launches.add(launch)
  }

  #follow(instance: Instance, start: AdmittedStart): void {
    this.#unfinished.set(instance, start)
    start.follow(() => instance.workload.readActivity())
  }

  async #tryLaunch(service: ServiceState, additions: StartAdditions, start: AdmittedStart): Promise<boolean> {
    let isPending = true
    const settle = (): void => {
      if (isPending) service.pending -= 1
      isPending = false
    }
    try {
      await undefined // A launch that fails at once must not change the queue while its caller works through it.
      // The configuration may have changed since the service was stored.
      assertRunnable(service.definition, this.#options)
      const launch: Launch = {
        context: this.#context,
        options: this.#options,
        definition: service.definition,
        streak: service.streak,
        additions,
        isStillWanted: () => {
          // If this launch is no longer needed, remove it from the pending count immediately. Otherwise the next launch
          // would still count it, consider itself surplus, and be cancelled too.
          if (!this.#isStillWanted(service)) settle()
          return isPending
        },
      }
      const { containers } = this.#hooks
      const isContainer = containers !== null && service.definition.effective.image !== undefined
      const instance = await (isContainer ? launchContainer(launch, containers) : launchInstance(launch))
      settle()
      if (instance === null) return false
      this.#follow(instance, start)
      const wasInTrouble = service.problem !== null
      service.problem = null
      if (wasInTrouble && !this.#hooks.isClosed()) this.#hooks.onProblemChange(service)
      this.#hooks.onLaunched(service, instance)
      return true
    } catch (cause) {
      settle()
      this.#onLaunchFailed(service, cause)
      return false
    }
  }

  /** Whether the service still needs this launch, which is already included in `service.pending`. */
  #isStillWanted(service: ServiceState): boolean {
    if (!this.#hooks.isOwner() || service.deletion !== undefined) return false
    return service.pending + countActive(service) <= service.requested
  }

  #onLaunchFailed(service: ServiceState, cause: unknown): void {
    const error = cause instanceof WaiterError ? cause : schedulerError('WTR_START_FAILED', String(cause), cause)
    const keyOf = ({ code, message, details }: WaiterError): string => ('problem' in details ? message : code)
    const isNews = service.problem === null || keyOf(service.problem) !== keyOf(error)
    service.problem = error
    if (this.#hooks.isClosed()) return
    // Log each problem once per service. A thousand services without a port would flood the log every second.
    if (isNews) {
      this.#hooks.onProblemChange(service)
      this.#options.log.warn(
        { serviceId: service.definition.id, code: error.code, cause: String(error.cause ?? '') },
        `${error.message} Trying again every ${LAUNCH_RETRY_MS} ms.`,
      )
    }
    service.startsFromMs = Math.max(service.startsFromMs, this.#options.clock.nowMs() + LAUNCH_RETRY_MS)
    this.reconcile(service)
  }
}

function hasInstance(service: ServiceState): boolean {
  return service.pending > 0 || countActive(service) > 0
}

function ownerOf({ definition }: ServiceState): string {
  return definition.effective['run-as-user']
}

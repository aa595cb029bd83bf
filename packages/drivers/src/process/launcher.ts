import { WaiterError } from '@waiter/base'
import { schedulerError } from '@waiter/schedulers'
import { assertRunnable } from './assert-runnable.ts'
import type { ContainerRuntime } from './container-runtime.ts'
import type { Instance, InstanceContext } from './instance.ts'
import { launchContainer } from './launch-container.ts'
import { type Launch, launchInstance } from './launch-instance.ts'
import type { ResolvedProcessOptions } from './process-options.ts'
import { countActive, countMissing, type ServiceState, staysDown } from './service-state.ts'
import { runStartSteps, type StartAdditions, type StartStep } from './start-steps.ts'

/** The delay before retrying a launch that failed on this machine, for example for lack of ports or disk space. */
const LAUNCH_RETRY_MS = 1000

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

/** Launches the missing instances of services, at most `startsMax` at a time, and retries failed launches. */
export class Launcher {
  readonly #context: InstanceContext
  readonly #options: ResolvedProcessOptions
  readonly #hooks: LauncherHooks
  readonly #launches = new Set<Promise<void>>()
  readonly #waitingForLaunch = new Set<ServiceState>()
  /** The services whose start steps are running. */
  readonly #preparing = new Set<ServiceState>()

  constructor(context: InstanceContext, options: ResolvedProcessOptions, hooks: LauncherHooks) {
    this.#context = context
    this.#options = options
    this.#hooks = hooks
  }

  /** Resolves when the launches that are in progress at the time of the call have ended. */
  settled(): Promise<unknown> {
    return Promise.all(this.#launches)
  }

  /** Starts the missing instances, now or after the back-off. */
  reconcile(service: ServiceState): void {
    if (!this.#preparing.has(service)) this.#startMissing(service)
  }

  /** @param prepared the result of the service's start steps, if they have just run */
  #startMissing(service: ServiceState, prepared?: StartAdditions): void {
    if (this.#hooks.isClosed() || service.deletion !== undefined) return
    const missing = countMissing(service, this.#options.network === undefined)
    if (missing === 0) return
    const waitMs = service.startsFromMs - this.#options.clock.nowMs()
    if (waitMs > 0) {
      service.cancelRetry?.()
      service.cancelRetry = this.#options.clock.schedule(waitMs, () => this.reconcile(service))
      return
    }
    if (staysDown(service, this.#options.clock.nowMs())) return
    const free = this.#options.startsMax - this.#launches.size
    if (free < missing) this.#waitingForLaunch.add(service)
    if (free <= 0) return
    const steps = prepared ? [] : this.#options.startSteps.filter(step => step.appliesTo(service.definition))
    if (steps.length > 0) void this.#prepare(service, steps)
    else for (let count = Math.min(missing, free); count > 0; count--) this.#launch(service, prepared ?? {})
  }

  async #prepare(service: ServiceState, steps: readonly StartStep[]): Promise<void> {
    const { definition } = service
    this.#preparing.add(service)
    try {
      const identity = await this.#options.findIdentity(definition.effective['run-as-user'])
      const prepared = await runStartSteps(steps, { definition, identity })
      this.#preparing.delete(service)
      this.#startMissing(service, prepared)
    } catch (cause) {
      this.#preparing.delete(service)
      // An event about a deleted service would make watchers list it again.
      if (service.deletion === undefined) this.#onLaunchFailed(service, cause)
    }
  }

  #launch(service: ServiceState, additions: StartAdditions): void {
    service.pending += 1
    const launch = this.#tryLaunch(service, additions).finally(() => {
      this.#launches.delete(launch)
      this.#launchWaiting()
    })
    this.#launches.add(launch)
  }

  #launchWaiting(): void {
    for (const service of this.#waitingForLaunch) {
      if (this.#launches.size >= this.#options.startsMax) return
      this.#waitingForLaunch.delete(service)
      this.reconcile(service)
    }
  }

  async #tryLaunch(service: ServiceState, additions: StartAdditions): Promise<void> {
    let isPending = true
    const settle = (): void => {
      if (isPending) service.pending -= 1
      isPending = false
    }
    try {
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
      if (instance === null) return
      const wasInTrouble = service.problem !== null
      service.problem = null
      if (wasInTrouble && !this.#hooks.isClosed()) this.#hooks.onProblemChange(service)
      this.#hooks.onLaunched(service, instance)
    } catch (cause) {
      settle()
      this.#onLaunchFailed(service, cause)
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

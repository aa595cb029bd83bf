import { resolve } from 'node:path'
import type { CancelTimer, InstanceId, Logger, ServiceId, WaiterError } from '@waiter/base'
import {
  EventHub,
  type Fence,
  type HostScheduler,
  type InstanceRef,
  type KillRequest,
  type KillResult,
  type LogEntry,
  type LogPiece,
  type LogRange,
  type OutputAnswer,
  type OutputQuery,
  type SchedulerEvent,
  type ServiceRecord,
  type ServiceUsage,
  type StandbyNote,
  schedulerError,
} from '@waiter/schedulers'
import { computeStopGraceMs, isResting, noteServiceUse, waitAtMost } from '@waiter/schedulers/driver'
import { type ServiceDefinition, secretsRefOf } from '@waiter/services'
import { adoptServices, closeAdoptedPorts } from './adopt.ts'
import { assertRunnable } from './assert-runnable.ts'
import { openSharedCgroups } from './cgroups.ts'
import type { ContainerRuntime } from './container-runtime.ts'
import { CpuShares } from './cpu/cpu-shares.ts'
import { DirectoryOwnership } from './directory-ownership.ts'
import { EndedFiles } from './ended/ended-files.ts'
import { HostStandby } from './host-standby.ts'
import { HostUsage } from './host-usage.ts'
import type { Instance, InstanceContext } from './instance.ts'
import { InstanceShell } from './instance-shell.ts'
import { Launcher } from './launcher.ts'
import { listLogs, readLogPiece } from './log-files.ts'
import { Members } from './members.ts'
import { openOutput } from './output/open-output.ts'
import type { OutputCollector } from './output/output-collector.ts'
import { startPeriodicChecks } from './periodic-checks.ts'
import { PortFilter } from './port-filter.ts'
import { PortPool } from './port-pool.ts'
import { type ProcessSchedulerOptions, type ResolvedProcessOptions, resolveProcessOptions } from './process-options.ts'
import { readBootId } from './process-table.ts'
import type { Sandboxes } from './sandboxes.ts'
import {
  applyEnded,
  applyFailure,
  countActive,
  createServiceState,
  describeRequest,
  describeService,
  type ServiceState,
  staysDown,
  sumStartingMemMb,
} from './service-state.ts'
import { Spawner } from './spawn/spawner.ts'
import { StateFiles } from './state-files.ts'
import { Turns } from './turns.ts'

/**
 * Opens a data directory and runs services as processes of this machine.
 *
 * Resolves when all instances of an earlier Waiter are adopted, recorded or killed, so the first listing is complete.
 * The newest scheduler to open the directory owns it, and an older one stops by itself.
 */
export async function createProcessScheduler(options: ProcessSchedulerOptions): Promise<ProcessScheduler> {
  const scheduler = new ProcessScheduler(resolveProcessOptions(options))
  await scheduler.open()
  return scheduler
}

/**
 * The limit on launches per event loop iteration; each launch blocks for milliseconds. When many services start at
 * once, a lower limit gets the first ones ready sooner, and a higher limit finishes the whole burst sooner.
 */
const LAUNCHES_PER_TURN = 4
/** How long a shutdown waits for the observer, which may still save files of the stopped instances. */
const OBSERVATIONS_MS_MAX = 3_000

/** The scheduler that runs services as processes or containers of this machine; made by {@link createProcessScheduler}. */
export class ProcessScheduler implements HostScheduler, AsyncDisposable {
  readonly name: string
  readonly endedFiles: EndedFiles
  readonly #options: ResolvedProcessOptions
  readonly #log: Logger
  readonly #hub: EventHub
  readonly #files: StateFiles
  readonly #ownership: DirectoryOwnership
  readonly #spawner: Spawner
  readonly #context: InstanceContext
  readonly #containers: ContainerRuntime | null
  readonly #launcher: Launcher
  readonly #standby: HostStandby
  readonly #cpuShares: CpuShares
  readonly #stopping = new AbortController()
  readonly #adoptedIds = new Set<InstanceId>()
  readonly #observations = new Set<Promise<void> | undefined>()
  #services = new Map<ServiceId, ServiceState>()
  /** The instances of all services. Most services may have none, so periodic work goes through this set. */
  readonly #running = new Set<Instance>()
  #cancelPeriodicChecks: CancelTimer = () => undefined
  #output: OutputCollector | undefined
  #isClosed = false

  constructor(options: ResolvedProcessOptions) {
    this.name = options.name
    this.#options = options
    this.#log = options.log
    this.#hub = new EventHub(() => this.#list(), { describeEngine: () => this.#containers?.status })
    const setAside = options.observer?.setAside?.bind(options.observer)
    this.#files = new StateFiles(resolve(options.dataDir), options.log, setAside)
    this.#ownership = new DirectoryOwnership(this.#files.dataDir, options.fence)
    const folder = this.#files.sandboxes.directory
    this.endedFiles = new EndedFiles({ ...options, folder, isClosed: () => !this.#checkOwner() })
    this.#spawner = new Spawner(options.log, () => options.clock.nowMs())
    this.#context = this.#createContext()
    this.#standby = new HostStandby({ ...options, startingMemMb: () => sumStartingMemMb(this.#running) })
    this.#cpuShares = new CpuShares(options.clock, options.log)
    this.#containers = options.openContainers?.(this.#context, options, () => this.#hub.relist()) ?? null
    this.#launcher = new Launcher(this.#context, options, {
      containers: this.#containers,
      isClosed: () => this.#isClosed,
      isOwner: () => this.#checkOwner(),
      onLaunched: (service, instance) => this.#onLaunched(service, instance),
      onProblemChange: service => this.#publishService(service),
    })
  }

  /** Adopts existing instances and starts scheduling. Called once, by {@link createProcessScheduler}. */
  async open(): Promise<void> {
    const { services, adopted, lost, ended, doomed } = await adoptServices(this.#context, this.#containers)
    await closeAdoptedPorts(this.#context, adopted, this.#options.findIdentity)
    if (this.#isClosed) return
    this.#services = services
    for (const instance of adopted) this.#running.add(instance)
    this.#context.cgroups?.services?.removeUnused()
    this.#output = await openOutput(this.#options, {
      files: this.#files,
      adopted: adopted.map(({ record }) => record),
      lost,
      definitionOf: id => this.#find(id).definition,
      isOwner: () => this.#checkOwner(),
    })
    void this.endedFiles.add(ended, true)
    for (const { record } of adopted) this.#adoptedIds.add(record.instanceId)
    for (const service of services.values())
      for (const instance of service.running.values()) this.#launcher.adopt(service, instance)
    for (const instance of adopted) this.#context.usage.follow(instance, true)
    for (const [place, instance] of adopted.entries()) instance.start(place)
    for (const instance of adopted) this.#standby.follow(instance)
    for (const instance of adopted) this.#options.observer?.follow(instance)
    for (const [id, { running }] of services) this.#cpuShares.divide(id, running.values())
    this.#containers?.open()
    for (const service of doomed)
      void this.#discard(service, 'Service deleted', computeStopGraceMs(service.definition.effective))
    this.#cancelPeriodicChecks = startPeriodicChecks({
      context: this.#context,
      options: this.#options,
      output: this.#output,
      services: () => this.#services,
      running: this.#running,
      isOwner: () => this.#checkOwner(),
    })
    for (const service of services.values()) this.#launcher.reconcile(service)
  }

  /** Aborts when this scheduler stops. */
  get stopped(): AbortSignal {
    return this.#stopping.signal
  }

  get services(): ReadonlyMap<ServiceId, Readonly<ServiceState>> {
    return this.#services
  }

  get sandboxes(): Sandboxes {
    return this.#files.sandboxes
  }

  admit(fence: Fence): void {
    this.#begin(fence)
  }

  watch(signal: AbortSignal): AsyncIterable<SchedulerEvent> {
    return this.#hub.watch(signal)
  }

  async create(definition: ServiceDefinition, count: number, fence: Fence): Promise<void> {
    this.#begin(fence)
    assertRunnable(definition, this.#options)
    await this.#options.findIdentity(definition.effective['run-as-user'])
    for (const step of this.#options.startSteps) if (step.appliesTo(definition)) await step.checkHost?.(definition)
    this.#begin(fence)
    const deletion = this.#services.get(definition.id)?.deletion
    if (deletion !== undefined) {
      await deletion // the old one must be gone before a new one of the same name starts
      this.#begin(fence)
    }
    if (this.#services.has(definition.id)) return
    const service = createServiceState(definition, count, this.#options.clock.nowMs())
    this.#writeService(service, count)
    this.#services.set(definition.id, service)
    this.#publishService(service)
    this.#launcher.reconcile(service)
  }

  async prefetch(definition: ServiceDefinition): Promise<void> {
    assertRunnable(definition, this.#options)
    await this.#launcher.prefetch(definition)
  }

  async scale(id: ServiceId, to: number, fence: Fence): Promise<void> {
    this.#begin(fence)
    const service = this.#find(id)
    if (to <= service.requested) return
    this.#writeService(service, to)
    service.usedAtMs = this.#options.clock.nowMs()
    service.requested = to
    this.#publishService(service)
    this.#launcher.reconcile(service)
  }

  async lower(id: ServiceId, to: number, fence: Fence): Promise<boolean> {
    this.#begin(fence)
    const service = this.#services.get(id)
    if (service === undefined || service.deletion !== undefined) return false
    const requested = Math.max(to, countActive(service))
    if (requested >= service.requested) return false
    this.#lower(service, requested)
    this.#publishService(service)
    if (service.waitsForCpu) this.#launcher.reconcile(service)
    return true
  }

  async kill(request: KillRequest, fence: Fence): Promise<KillResult> {
    this.#begin(fence)
    const service = this.#services.get(request.serviceId)
    const instance = service?.running.get(request.instanceId)
    if (service === undefined || instance === undefined) return { kind: 'no-such-instance' }
    if (instance.record.endedAtMs !== null) {
      await instance.finished // it has exited; its remaining processes are being stopped
      return { kind: 'no-such-instance' }
    }
    // Lower the count first, so that no replacement starts. Repeated calls lower it only once.
    if (instance.isActive) this.#lower(service)
    const finished = instance.kill(request.reason, request.graceMs)
    this.#publishService(service)
    await finished
    this.#assertOpen()
    return { kind: 'killed' }
  }

  async delete(id: ServiceId, fence: Fence, reason = 'Service deleted'): Promise<void> {
    this.#begin(fence)
    const service = this.#services.get(id)
    if (service !== undefined) await this.#delete(service, reason, computeStopGraceMs(service.definition.effective))
    this.#assertOpen()
  }

  async update(definition: ServiceDefinition, fence: Fence): Promise<void> {
    this.#begin(fence)
    const service = this.#services.get(definition.id)
    if (service === undefined || service.deletion !== undefined) return
    service.definition = definition
    this.#writeService(service, service.requested)
    for (const instance of service.running.values()) instance.redefine(definition)
    this.#publishService(service)
    if (secretsRefOf(definition.core) === undefined) return
    // The leader updates a service when its secrets change. That may repair failing starts, so end their back-off.
    service.startsFromMs = this.#options.clock.nowMs()
    this.#launcher.reconcile(service)
  }

  async setStandby({ serviceId, instanceId }: InstanceRef, note: StandbyNote | null, fence: Fence): Promise<boolean> {
    this.#begin(fence)
    return await this.#standby.set(this.#services.get(serviceId)?.running.get(instanceId), note)
  }

  /**
   * Whether the scheduler that previously owned the data directory cannot know this instance. That is true for every
   * instance that this scheduler started itself instead of adopting it.
   */
  isUnheard({ instanceId }: InstanceRef): boolean {
    return !this.#adoptedIds.has(instanceId)
  }

  takeUsage(): Promise<readonly ServiceUsage[]> {
    return this.#context.usage.take()
  }

  noteUse(id: ServiceId): void {
    const service = this.#services.get(id)
    if (service === undefined) return
    const nowMs = this.#options.clock.nowMs()
    const wasDown = staysDown(service, nowMs)
    noteServiceUse(service, nowMs)
    if (!wasDown) return
    service.startsFromMs = nowMs
    this.#launcher.reconcile(service)
  }

  noteBusy({ serviceId, instanceId }: InstanceRef, forMs: number): void {
    this.#services.get(serviceId)?.running.get(instanceId)?.noteBusy(forMs)
  }

  async logs(instance: InstanceRef, path: string): Promise<readonly LogEntry[]> {
    return await listLogs(this.#sandboxOf(instance), path)
  }

  async readLog(instance: InstanceRef, path: string, range: LogRange): Promise<LogPiece> {
    return await readLogPiece(this.#sandboxOf(instance), path, range)
  }

  async readOutput(query: OutputQuery): Promise<readonly OutputAnswer[]> {
    return this.#output === undefined ? [] : [await this.#output.read(query)]
  }

  #sandboxOf(instance: InstanceRef): string {
    const service = this.#services.get(instance.serviceId)
    const isKnown =
      service?.running.has(instance.instanceId) || service?.ended.some(r => r.instanceId === instance.instanceId)
    if (!isKnown) {
      throw schedulerError(
        'WTR_NO_SUCH_INSTANCE',
        `No instance ${instance.instanceId} of ${instance.serviceId} is known.`,
      )
    }
    return this.#files.sandboxes.find(instance.serviceId, instance.instanceId)
  }

  async stop(): Promise<void> {
    if (!this.#isClosed) {
      this.#isClosed = true
      this.#stopping.abort()
      this.#cancelPeriodicChecks()
      this.#launcher.stop()
      this.#cpuShares.stop()
      this.#standby.stop()
      this.#context.usage.stop()
      this.#output?.stop(() => this.#ownership.isOwner())
      for (const service of this.#services.values()) service.cancelRetry?.()
      for (const instance of this.#running) instance.detach()
      for (const instance of this.#running) this.#options.observer?.forget(instance)
      this.#hub.close()
    }
    await this.#containers?.close()
    await this.#launcher.settled()
    await this.#context.portFilter?.settled()
    this.#spawner.close()
  }

  async stopAll(graceMs: number, announce: (graceMsMax: number) => void = () => undefined): Promise<void> {
    const removals: Promise<void>[] = []
    let graceMsMax = graceMs
    this.#containers?.beginShutdown()
    for (const service of this.#services.values()) {
      const ownGraceMs = Math.max(graceMs, service.definition.effective['termination-grace-period-secs'] * 1000)
      if (service.running.size > 0) graceMsMax = Math.max(graceMsMax, ownGraceMs)
      removals.push(this.#discard(service, 'Waiter was stopped.', ownGraceMs))
    }
    announce(graceMsMax)
    await Promise.all(removals).then(() => this.#context.portFilter?.end())
    await waitAtMost(this.#options.clock, OBSERVATIONS_MS_MAX, Promise.all(this.#observations))
    await this.stop()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  #createContext(): InstanceContext {
    const { clock, log, prng, portRange, portQuarantineMs, passwordFor, shell, openFiles, portFilter } = this.#options
    const isReplaced = (): boolean => !this.#ownership.isOwner()
    return {
      clock,
      log,
      members: new Members(this.#files.sandboxes.of),
      shell: new InstanceShell({ shell, dataDir: this.#files.dataDir, openFiles, spawner: this.#spawner, log }),
      cgroups: openSharedCgroups(this.#options, this.#files.dataDir),
      launchTurns: new Turns(LAUNCHES_PER_TURN),
      ports: new PortPool({ range: portRange, quarantineMs: portQuarantineMs, prng, nowMs: () => clock.nowMs() }),
      portFilter: portFilter && new PortFilter({ ...portFilter, dataDir: this.#files.dataDir, log, isReplaced }),
      files: this.#files,
      usage: new HostUsage(clock, log),
      bootId: readBootId(),
      advertise: this.#options.network?.advertise,
      password: passwordFor,
      startingCount: () => this.#launcher.startingCount,
      runningCount: () => this.#running.size,
      chance: () => prng.next(),
      isResting: ({ record }) => {
        const service = this.#services.get(record.serviceId)
        return service !== undefined && isResting(service, clock.nowMs())
      },
      isClosed: () => !this.#checkOwner(),
      onChange: instance => this.#onChange(instance),
      onFailure: instance => this.#onFailure(instance),
      onFinish: instance => this.#onFinish(instance),
    }
  }

  #begin(fence: Fence): void {
    this.#assertOpen()
    if (!this.#checkOwner()) this.#assertOpen()
    this.#ownership.checkFence(fence)
  }

  #assertOpen(): void {
    if (!this.#isClosed) return
    throw schedulerError('WTR_SCHEDULER_STOPPED', `The scheduler ${this.name} of this node has been stopped.`)
  }

  /** Stops this scheduler if another one has opened the directory. */
  #checkOwner(): boolean {
    if (this.#isClosed) return false
    if (this.#ownership.isOwner()) return true
    this.#log.warn(
      { dataDir: this.#files.dataDir },
      'another scheduler took over the data directory; stopping this one',
    )
    this.stop().catch(cause =>
      this.#log.error(
        { cause: String(cause) },
        'cannot stop this scheduler after another took over its data directory',
      ),
    )
    return false
  }

  #find(id: ServiceId): ServiceState {
    const service = this.#services.get(id)
    if (service !== undefined && service.deletion === undefined) return service
    throw schedulerError('WTR_NO_SUCH_SERVICE', `The scheduler ${this.name} does not know the service ${id}.`)
  }

  #lower(service: ServiceState, requested = Math.max(0, service.requested - 1)): void {
    try {
      this.#writeService(service, requested)
    } catch (cause) {
      // A full disk must not prevent an instance from stopping. At worst, Waiter starts one extra instance after a
      // restart.
      this.#log.error(
        { serviceId: service.definition.id, cause: String(cause) },
        'cannot save the lowered instance count',
      )
    }
    service.requested = requested
  }

  #writeService(service: ServiceState, requested: number): void {
    const { definition } = service
    try {
      this.#files.writeService({ definition, requested })
    } catch (cause) {
      throw this.#files.describeFailure('write', definition.id, cause)
    }
  }

  #publishService(service: ServiceState): void {
    this.#hub.publish({ kind: 'service', ...describeRequest(service) })
  }

  /** Deletes a service on this scheduler's own account, and logs a failure. */
  async #discard(service: ServiceState, reason: string, graceMs: number): Promise<void> {
    await this.#delete(service, reason, graceMs).catch(err =>
      this.#log.error(
        { err, serviceId: service.definition.id },
        'cannot delete a service; it will reappear when Waiter restarts',
      ),
    )
  }

  /** Deletes a service. Concurrent calls share one attempt. After a failure, the next call makes a new one. */
  #delete(service: ServiceState, reason: string, graceMs: number): Promise<void> {
    service.deletion ??= this.#remove(service, reason, graceMs).catch(error => {
      service.deletion = undefined
      throw error
    })
    return service.deletion
  }

  /**
   * Stops a service's instances and removes the service. If its state file cannot be deleted, the instances are still
   * stopped, but the service remains, with no instances.
   */
  async #remove(service: ServiceState, reason: string, graceMs: number): Promise<void> {
    const { id } = service.definition
    let failure: WaiterError | undefined
    try {
      // Remove the file first, so that after a crash the next start kills the remaining processes.
      this.#files.removeService(id)
    } catch (cause) {
      failure = this.#files.describeFailure('remove', id, cause)
    }
    service.requested = 0
    service.waitsForCpu = false
    service.cancelRetry?.()
    const killAll = () => [...service.running.values()].map(instance => instance.kill(reason, graceMs))
    const kills = killAll()
    this.#publishService(service)
    await this.#launcher.settled() // one of them may have spawned a moment ago
    await Promise.all([...kills, ...killAll()])
    if (failure !== undefined) throw failure
    // A shutdown leaves containers behind if their engine is down. Watchers must not believe that they have ended.
    if (this.#isClosed || service.running.size > 0) return
    this.#services.delete(id)
    this.#context.cgroups?.services?.removeUnused(id)
    this.#hub.publish({ kind: 'service-removed', serviceId: id })
  }

  #onLaunched(service: ServiceState, instance: Instance): void {
    if (this.#isClosed) {
      instance.detach() // its file is written: the next scheduler object adopts it
      return
    }
    service.running.set(instance.record.instanceId, instance)
    this.#running.add(instance)
    this.#output?.follow(service.definition, instance.record.instanceId, instance.setup.sandbox)
    this.#hub.publish({ kind: 'instance', instance: instance.record })
    this.#context.usage.follow(instance, false)
    this.#options.observer?.follow(instance)
    instance.start()
    this.#standby.checkMemory()
  }

  #onChange(instance: Instance): void {
    if (this.#isClosed) return
    const { record } = instance
    const service = this.#services.get(record.serviceId)
    if (service === undefined) return
    // Watchers must learn that processes may be left before they learn that the instance has ended.
    if (instance.isStopping) this.#publishService(service)
    if (record.endedAtMs !== null) {
      for (const { serviceId, instanceId } of applyEnded(service, record))
        this.#files.removeInstance(serviceId, instanceId)
    }
    this.#hub.publish({ kind: 'instance', instance: record })
    this.#launcher.noteChange(instance)
    if (instance.workload.shareCpu !== undefined) this.#cpuShares.divide(record.serviceId, service.running.values())
  }

  #onFailure(instance: Instance): void {
    const service = this.#services.get(instance.record.serviceId)
    if (service === undefined || this.#isClosed) return
    const { standby, endedAtMs } = instance.record
    // An instance that ends on standby is not replaced.
    if (standby === undefined) applyFailure(service, instance, this.#options.clock.nowMs())
    else if (service.deletion === undefined) this.#lower(service)
    if (endedAtMs === null || standby !== undefined) this.#publishService(service)
    this.#launcher.reconcile(service)
  }

  /** Handles the end of an instance's last process, which makes room for another instance. */
  #onFinish(instance: Instance): void {
    const { record } = instance
    this.#running.delete(instance)
    this.#output?.finish(record)
    this.#observe(instance)
    void this.endedFiles.add([{ definition: instance.setup.definition, record, sandbox: instance.setup.sandbox }])
    const service = this.#services.get(record.serviceId)
    if (!service?.running.delete(record.instanceId)) return
    this.#publishService(service)
    this.#launcher.reconcile(service)
    if (service.running.size + service.pending === 0) this.#context.cgroups?.services?.removeUnused(record.serviceId)
  }

  #observe(instance: Instance): void {
    const observed = this.#options.observer?.finish(instance).then(line => {
      this.#observations.delete(observed)
      if (line !== undefined) this.#output?.note(instance.setup.definition, instance.record.instanceId, line)
    })
    if (observed !== undefined) this.#observations.add(observed)
  }

  #list(): readonly ServiceRecord[] {
    return [...this.#services.values()].map(describeService)
  }
}

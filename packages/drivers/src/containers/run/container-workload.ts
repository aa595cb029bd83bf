import { sleep } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import { computeRetryDelayMs, waitAtMost } from '@waiter/schedulers/driver'
import { containerPortsOf, type ServiceDefinition, type StartFindings } from '@waiter/services'
import type { WrittenPlace } from '@waiter/services/data'
import type { CpuActivity } from '../../process/cpu/cpu-activity.ts'
import { inspectStart } from '../../process/inspect-start.ts'
import type { InstanceContext } from '../../process/instance.ts'
import { readLastWords } from '../../process/log-files.ts'
import type { StoredContainer } from '../../process/state-files.ts'
import type { PendingReading } from '../../process/usage-meter.ts'
import type { ProbedHosts, Workload, WorkloadExit, WorkloadObserver } from '../../process/workload.ts'
import type { EngineCall, EngineClient } from '../api/engine-client.ts'
import { EngineError, hasStatus, unlessGone } from '../api/engine-error.ts'
import { type ContainerState, explainContainerExit, isLive, KILLED_CODE, withoutCode } from './container-exit.ts'
import { copyOutput } from './container-output.ts'
import { type ContainerRelay, type ContainerRelayPlan, openContainerRelay, withLinks } from './container-relay.ts'
import { computeCpuShares } from './container-spec.ts'
import { type ContainerStats, ContainerUsage, cpuMsOf } from './container-usage.ts'
import { readContainerListeners } from './kernel-facts.ts'

/** How long the report of an exit waits for the container's last output. */
const LAST_OUTPUT_MS_MAX = 2_000
/** The time that the engine gets for a stop, beyond the grace period. */
const STOP_SLACK_MS = 15_000
const STATS_MS_MAX = 4_000

export interface NamedContainer {
  readonly name: string
  readonly definition: ServiceDefinition
}

/** The port through which the files of containers are noticed and saved. */
export interface ContainerFileHooks {
  list(container: NamedContainer): Promise<readonly WrittenPlace[]>
  /** Saves the files that a later version keeps, and may list those that are lost. While it fails, the container stays. */
  beforeRemoval(container: NamedContainer): Promise<readonly WrittenPlace[]>
}

/** The parts that all containers of a scheduler share. */
export interface ContainerShared {
  readonly client: EngineClient
  readonly context: InstanceContext
  readonly files?: ContainerFileHooks | undefined
  hasKernelKilled(): boolean
  /** Whether Waiter is about to exit, so that a stop must not wait for the engine to return. */
  isShuttingDown(): boolean
  /** Called when the engine refuses to create or start a container. */
  onRefusal(): void
  /** Called when the container has ended. */
  release(container: StoredContainer, record: InstanceRecord): void
}

export interface ContainerSetup {
  readonly container: StoredContainer
  readonly definition: ServiceDefinition
  readonly sandbox: string
  /** Whether an earlier Waiter has seen the container serve. */
  readonly hasServed: boolean
  /** The container to create, and a function to call when the engine has answered. Absent if it is adopted. */
  readonly launch?: { readonly spec: object; readonly relay?: ContainerRelayPlan | undefined; done(): void }
}

interface Inspection {
  readonly Id: string
  readonly State: ContainerState
}

/**
 * The container of one instance. Its name is stored before it is created, and it counts as ended only when the engine
 * says so. So neither a crash nor an outage makes Waiter forget a container, or start a second one in its place.
 */
export class ContainerWorkload implements Workload {
  readonly stored: Workload['stored']
  readonly #shared: ContainerShared
  readonly #setup: ContainerSetup
  readonly #path: string
  readonly #usage: ContainerUsage
  readonly #detached = new AbortController()
  readonly #exited = Promise.withResolvers<void>()
  #observer: WorkloadObserver | undefined
  /** Resolves when no call to create or start the container is in progress. */
  #launched: Promise<void> = Promise.resolve()
  /** The copying of the output, while it lasts. */
  #copying: Promise<void> | undefined
  #hasBegunChecks = false
  #hasRun: boolean
  #isEnding = false
  #wasCutOff = false
  /** The files that the container had when it was removed. */
  #written: readonly WrittenPlace[] | undefined
  #exitCode: number | null = null
  /** Whether the container has been seen to listen on all its ports. */
  #isListening = false
  /** By how much the weight of `cpus` is divided. It is unknown for an adopted container. */
  #divisor: number | undefined

  constructor(shared: ContainerShared, setup: ContainerSetup) {
    this.#shared = shared
    this.#setup = setup
    this.#hasRun = setup.hasServed
    this.#divisor = setup.launch && 1
    this.#path = `/containers/${setup.container.name}`
    this.#usage = new ContainerUsage({
      clock: shared.context.clock,
      identify: () => this.#inspect().then(found => found && { id: found.Id, pid: found.State.Pid }),
      readStats: () => this.#readStats(),
    })
    this.stored = { pid: null, startTicks: null, container: setup.container }
  }

  /** An adopted container is checked by the engine's first list. Its health checks do not wait for that. */
  watch(observer: WorkloadObserver): void {
    this.#observer = observer
    const { launch } = this.#setup
    if (launch !== undefined) this.#launched = this.#launchWithLinks(launch.spec, launch.relay).finally(launch.done)
    else if (this.#hasRun) this.#beginChecks(true)
  }

  /** Takes note that the engine does not answer. */
  noteOutage(): void {
    this.#wasCutOff = true
  }

  /** Takes note of the container's status in a list of the engine. Undefined means that it was not listed. */
  noteListed(status: string | undefined): void {
    if (status !== undefined && isLive(status) && this.#copying !== undefined && !this.#wasCutOff) return
    void this.check()
  }

  /** Asks the engine whether the container runs. If there is no answer, the engine's next list repeats the question. */
  async check(): Promise<void> {
    await this.#launched
    await this.#look().catch(() => undefined)
  }

  listProbedHosts({ host }: InstanceRecord): ProbedHosts {
    const isProxied = (): boolean => this.#setup.container.isPublished && !this.#isListening
    return { service: [host], page: [host], isProxied }
  }

  async inspect(): Promise<StartFindings> {
    const { definition, sandbox } = this.#setup
    const ports = containerPortsOf(definition)
    const found = await this.#inspect().catch(() => undefined)
    const listeners = found === undefined ? [] : readContainerListeners(found.State.Pid, found.Id)
    const reaches = (wanted: number): boolean =>
      listeners.some(({ port, isLoopback }) => port === wanted && !isLoopback)
    this.#isListening = ports.every(reaches)
    const listened = [...new Set(listeners.map(({ port }) => port))].sort((a, b) => a - b)
    const [port = 0] = ports
    const container = { port, ...(listened.includes(port) && !reaches(port) && { isLoopbackOnly: true as const }) }
    return { ...inspectStart({ listened, sandbox, ports }), container }
  }

  async listWritten(): Promise<readonly WrittenPlace[]> {
    return this.#written ?? (await this.#shared.files?.list(this.#named)) ?? []
  }

  get #named(): NamedContainer {
    return { name: this.#setup.container.name, definition: this.#setup.definition }
  }

  async #saveFiles(): Promise<void> {
    this.#written ??= this.#hasRun ? await this.#shared.files?.beforeRemoval(this.#named) : []
  }

  /** The kernel ends all processes of a container with its first one. */
  async hasSurvivors(): Promise<boolean> {
    return false
  }

  /** Files that are only cached do not count, as in `docker stats`. */
  async readMemoryBytes(): Promise<number | null> {
    const { usage = 0, stats = {} } = (await this.#readStats())?.memory_stats ?? {}
    return usage === 0 ? null : Math.max(0, usage - (stats['total_inactive_file'] ?? stats['inactive_file'] ?? 0))
  }

  async readCpuMs(): Promise<number | null> {
    return cpuMsOf(await this.#readStats())
  }

  readUsage(): PendingReading {
    return this.#isMeasurable ? this.#usage.read() : null
  }

  async readActivity(): Promise<CpuActivity | null> {
    return this.#isMeasurable ? await this.#usage.readActivity() : null
  }

  /** An engine that cannot change the weight, such as a rootless one, answers with an error. */
  async shareCpu(divisor: number): Promise<boolean> {
    if (divisor === this.#divisor) return true
    const body = { CpuShares: computeCpuShares(this.#setup.definition.effective.cpus / divisor) }
    await this.#call('POST', '/update', { body })
    this.#divisor = divisor
    return true
  }

  get #isMeasurable(): boolean {
    return this.#hasRun && !this.#isEnding && !this.#wasCutOff
  }

  async stop(graceMs: number, onForce: () => void): Promise<boolean> {
    const { context, isShuttingDown } = this.#shared
    const { signal } = this.#detached
    await this.#launched
    const beganMs = context.clock.nowMs()
    for (let failures = 1; !context.isClosed() && !signal.aborted; failures++) {
      try {
        const wasRunning = !this.#isEnding
        await this.#end(graceMs)
        if (wasRunning && this.#exitCode === KILLED_CODE && context.clock.nowMs() - beganMs >= graceMs) onForce()
        if (!context.isClosed()) await this.#saveFiles()
        return !context.isClosed() && (await this.#remove())
      } catch (error) {
        const { name } = this.#setup.container
        if (failures === 1 && !signal.aborted) context.log.warn({ err: error, name }, 'cannot stop a container yet')
        if (isShuttingDown()) break
        await sleep(context.clock, computeRetryDelayMs(failures), signal)
      }
    }
    return false
  }

  release(record: InstanceRecord): undefined {
    this.#detached.abort()
    this.#shared.release(this.#setup.container, record)
  }

  detach(): void {
    this.#detached.abort()
    this.#setup.launch?.done()
  }

  async #launchWithLinks(spec: object, plan: ContainerRelayPlan | undefined): Promise<void> {
    let relay: ContainerRelay | undefined
    try {
      relay = plan && (await openContainerRelay(this.#shared.client, plan))
    } catch (error) {
      this.#isEnding = true
      return this.#report(withoutCode('failed', `The relay of its links did not start: ${(error as Error).message}`))
    }
    await this.#launch(withLinks(spec, relay))
    await relay?.serve(this.#setup.container.name)
  }

  /** Makes the only two calls that a start waits for. */
  async #launch(spec: object): Promise<void> {
    const { client, context } = this.#shared
    const { signal } = this.#detached
    const query = { name: this.#setup.container.name }
    try {
      await client.json({ method: 'POST', path: '/containers/create', query, body: spec, signal })
      if (context.isClosed()) return
      await this.#call('POST', '/start')
      this.#onRunning(false)
    } catch (error) {
      if (!(error instanceof EngineError)) return
      // The call may have taken effect, so only the engine can tell whether the container runs.
      if (error.httpStatus === 0) return void this.check()
      this.#shared.onRefusal()
      this.#isEnding = true
      this.#report(withoutCode('failed', `The container engine could not start it: ${error.reason}`))
    }
  }

  #onRunning(isAdopted: boolean): void {
    this.#hasRun = true
    this.#wasCutOff = false
    this.#beginChecks(isAdopted)
    // The output ends with the container, which also tells of an exit if the engine sends no events.
    this.#copying ??= this.#copy().then(isComplete => {
      this.#copying = undefined
      if (isComplete)
        void this.#inspect().then(
          found => this.#noteEnd(found?.State),
          () => undefined,
        )
    })
  }

  #beginChecks(isAdopted: boolean): void {
    if (!this.#hasBegunChecks) this.#observer?.onRunning(isAdopted)
    this.#hasBegunChecks = true
  }

  /** Returns false if the copying broke off. It is resumed when the engine lists the container again. */
  async #copy(): Promise<boolean> {
    const { client, context } = this.#shared
    const { signal } = this.#detached
    try {
      await copyOutput({ client, context, path: this.#path, sandbox: this.#setup.sandbox, signal })
      return true
    } catch (error) {
      const { name } = this.#setup.container
      if (!signal.aborted) context.log.debug({ err: error, name }, 'cannot copy the output of a container')
      return false
    }
  }

  async #look(): Promise<void> {
    if (this.#isEnding) return
    const state = (await this.#inspect())?.State
    if (state === undefined || !isLive(state.Status)) await this.#noteEnd(state)
    else if (!this.#isEnding) this.#onRunning(true)
  }

  /** Reports the exit, unless the container still runs. */
  async #noteEnd(state: ContainerState | undefined): Promise<void> {
    if (this.#isEnding || (state !== undefined && isLive(state.Status))) return
    this.#isEnding = true
    const { context, hasKernelKilled } = this.#shared
    const { definition, sandbox } = this.#setup
    const known = { state, hasRun: this.#hasRun, wasCutOff: this.#wasCutOff, hasKernelKilled: hasKernelKilled() }
    if (state !== undefined) await waitAtMost(context.clock, LAST_OUTPUT_MS_MAX, this.#copying ?? this.#copy())
    const { stderrTail } = readLastWords(sandbox)
    this.#report(explainContainerExit({ ...known, hasCmd: definition.effective.cmd !== '', stderrTail }))
  }

  #report(exit: WorkloadExit): void {
    this.#exitCode = exit.code
    this.#exited.resolve()
    if (!this.#shared.context.isClosed()) this.#observer?.onExit(exit)
  }

  /** Resolves when the container has ended, and the exit is reported. */
  async #end(graceMs: number): Promise<void> {
    if (!this.#isEnding) {
      const query = { t: Math.ceil(graceMs / 1_000) }
      // Podman refuses to stop a container that has not started, so the container's state decides, not this answer.
      const refusal = await this.#call('POST', '/stop', { query, timeoutMs: graceMs + STOP_SLACK_MS }).catch(error =>
        error instanceof EngineError && !hasStatus(error, 0) ? error : Promise.reject(error),
      )
      await this.#noteEnd((await this.#inspect())?.State)
      // A paused container, for example, can be removed but not stopped.
      if (!this.#isEnding) await unlessGone(this.#delete())
      if (!this.#isEnding) await this.#noteEnd((await this.#inspect())?.State)
      if (!this.#isEnding) throw refusal ?? new Error('the container still runs')
    }
    await this.#exited.promise
  }

  /** A container that has ended but cannot be removed does no harm, and the engine's next list finds it again. */
  async #remove(): Promise<true> {
    await this.#delete().catch(error => (error instanceof EngineError && error.httpStatus > 0) || Promise.reject(error))
    return true
  }

  #delete(): Promise<undefined> {
    return removeContainer(this.#shared.client, this.#setup.container.name, this.#detached.signal)
  }

  /** Reads the answer as a line of JSON, because Podman does not mark it as JSON. Returns undefined after a failure. */
  async #readStats(): Promise<ContainerStats | undefined> {
    const signal = AbortSignal.any([this.#detached.signal, AbortSignal.timeout(STATS_MS_MAX)])
    const query = { stream: false, 'one-shot': true }
    const lines = this.#shared.client.lines<ContainerStats>({
      method: 'GET',
      path: `${this.#path}/stats`,
      query,
      signal,
    })
    return (await Array.fromAsync(lines).catch(() => []))[0]
  }

  #inspect(): Promise<Inspection | undefined> {
    return unlessGone(this.#call<Inspection>('GET', '/json'))
  }

  #call<Answer = undefined>(
    method: 'GET' | 'POST',
    action: string,
    more: Pick<EngineCall, 'query' | 'body' | 'timeoutMs'> = {},
  ): Promise<Answer> {
    return this.#shared.client.json({ method, path: this.#path + action, signal: this.#detached.signal, ...more })
  }
}

/** Kills and removes a container, with the volumes that the engine has made for its image's `VOLUME`s. */
export function removeContainer(client: EngineClient, name: string, signal: AbortSignal): Promise<undefined> {
  return client.json({ method: 'DELETE', path: `/containers/${name}`, query: { force: true, v: true }, signal })
}

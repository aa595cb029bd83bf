import type { Clock, Logger, ServiceId, Term } from '@waiter/base'
import {
  type Fence,
  type InstanceRecord,
  type InstanceRef,
  type KillRequest,
  type KillResult,
  type LogEntry,
  type LogPiece,
  type LogRange,
  type Scheduler,
  type SchedulerEvent,
  schedulerClock,
  schedulerError,
} from '@waiter/schedulers'
import {
  type InstanceFacts,
  Inventory,
  type InventoryOptions,
  KeyedLock,
  type PlatformOutage,
  Reachability,
  readCaFile,
} from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'
import { type Credentials, HttpClient } from '../mesos/api/http-client.ts'
import { removeExecutorLines } from '../mesos/mesos-lines.ts'
import { fillAgentUrl, type Sandbox, SandboxFiles } from '../mesos/sandbox-files.ts'
import { AppChanges } from './app-changes.ts'
import { type AppSettings, appIdOf } from './app-spec.ts'
import { AppTable } from './app-table.ts'
import { followMarathon } from './follow-marathon.ts'
import { MarathonApi } from './marathon-api.ts'
import { type AppContext, TASK_ID_FIELD } from './marathon-app.ts'
import { admit, type StoredFenceOptions } from './stored-fence.ts'

/** The context that the leader gives the driver. */
export interface MarathonContext
  extends AppSettings,
    StoredFenceOptions,
    Pick<InventoryOptions, 'signal'>,
    Pick<AppContext, 'healthySince'> {
  readonly servicePrefix: string
  readonly term: Term
  readonly log: Logger
  readonly clock?: Clock
}

/** The section `scheduler-config.marathon` of the configuration. */
export interface MarathonSettings {
  readonly urls: readonly string[]
  readonly credentials?: Credentials | undefined
  /** The URL template of agents, with `{host}` in place of the host name. */
  readonly 'agent-url': string
  readonly 'agent-credentials'?: Credentials | undefined
  readonly 'ca-file'?: string | undefined
  readonly user?: string | undefined
}

/** Runs each service as an app of Marathon, which places the tasks and replaces those that end. */
export class MarathonScheduler implements Scheduler {
  readonly name = 'marathon'
  readonly #options: MarathonContext
  readonly #inventory: Inventory
  readonly #reachability: Reachability
  readonly #api: MarathonApi
  readonly #apps: AppTable
  readonly #changes: AppChanges
  readonly #files: SandboxFiles
  readonly #agentUrl: string
  readonly #lock = new KeyedLock()

  constructor(settings: MarathonSettings, context: MarathonContext) {
    const options = { clock: schedulerClock, ...context, urls: settings.urls, user: settings.user }
    const ca = readCaFile('marathon', settings)
    const http = new HttpClient({ ca, credentials: settings.credentials })
    const agents = new HttpClient({ ca, credentials: settings['agent-credentials'] })
    for (const client of [http, agents]) options.signal.addEventListener('abort', () => client.close(), { once: true })
    this.#options = options
    this.#inventory = new Inventory(options)
    this.#reachability = new Reachability(options)
    this.#api = new MarathonApi({ ...options, http, onDeploymentLimit: () => this.#makeRoom() })
    this.#files = new SandboxFiles(agents)
    this.#agentUrl = settings['agent-url']
    const parts = { ...options, api: this.#api, inventory: this.#inventory, reachability: this.#reachability }
    this.#apps = new AppTable({
      ...parts,
      readStderrTail: instance => this.#readStderrTail(instance),
      replace: (appId, taskId) => void this.#replace(appId, taskId),
      resume: serviceId => void this.#resume(serviceId),
    })
    this.#changes = new AppChanges({ ...parts, apps: this.#apps })
    void followMarathon({ ...parts, apps: this.#apps })
  }

  watch(signal: AbortSignal): AsyncIterable<SchedulerEvent> {
    return this.#inventory.watch(signal)
  }

  outage(): PlatformOutage | null {
    return this.#reachability.outage
  }

  create(definition: ServiceDefinition, count: number, fence: Fence): Promise<void> {
    return this.#change(definition.id, fence, () => this.#changes.create(definition, count))
  }

  scale(id: ServiceId, to: number, fence: Fence): Promise<void> {
    return this.#change(id, fence, () => this.#changes.raise(id, to))
  }

  lower(id: ServiceId, to: number, fence: Fence): Promise<boolean> {
    return this.#change(id, fence, () => this.#changes.lower(id, to))
  }

  /** Kills an instance with the app's grace period, because Marathon's kill call does not accept one. */
  async kill(request: KillRequest, fence: Fence): Promise<KillResult> {
    const removal = await this.#change(request.serviceId, fence, () => this.#changes.remove(request))
    if (removal === undefined) return { kind: 'no-such-instance' }
    await this.#changes.untilRemoved(removal)
    return { kind: 'killed' }
  }

  delete(id: ServiceId, fence: Fence): Promise<void> {
    return this.#change(id, fence, () => this.#changes.delete(id))
  }

  /**
   * Updates only Waiter's cached service definition, because changing the Marathon app would restart its tasks. The
   * update need not be stored here, because each new leader applies the service's overrides again.
   */
  update(definition: ServiceDefinition, fence: Fence): Promise<void> {
    return this.#change(definition.id, fence, async () => this.#apps.get(appIdOf(definition.id))?.redefine(definition))
  }

  noteUse(id: ServiceId): void {
    this.#inventory.noteUse(id)
  }

  noteBusy(instance: InstanceRef, forMs: number): void {
    this.#inventory.noteBusy(instance, forMs)
  }

  async logs(instance: InstanceRef, path: string): Promise<readonly LogEntry[]> {
    return await this.#files.list(await this.#locate(this.#requireRecord(instance)), path)
  }

  async readLog(instance: InstanceRef, path: string, range: LogRange): Promise<LogPiece> {
    return await this.#files.read(await this.#locate(this.#requireRecord(instance)), path, range)
  }

  removePlatformLines(text: string): string {
    return removeExecutorLines(text)
  }

  #requireRecord(instance: InstanceRef): InstanceRecord {
    const record = this.#inventory.findRecord(instance)
    if (record !== undefined) return record
    throw schedulerError('WTR_NO_SUCH_INSTANCE', `Marathon has no task for the instance ${instance.instanceId}.`)
  }

  /** Marathon has no API for logs, so they come from the Mesos agent of each task. */
  async #locate({ host, extra }: InstanceFacts): Promise<Sandbox> {
    const agentUrl = fillAgentUrl(this.#agentUrl, host)
    return { agentUrl, frameworkId: await this.#api.readFrameworkId(), taskId: String(extra[TASK_ID_FIELD]) }
  }

  /** Returns the last lines of stderr, or an empty string if Marathon or the agent does not respond. */
  async #readStderrTail(instance: InstanceFacts): Promise<string> {
    const sandbox = await this.#locate(instance).catch(() => undefined)
    return sandbox === undefined ? '' : await this.#files.readStderrTail(sandbox)
  }

  #change<T>(id: ServiceId, fence: Fence, work: () => Promise<T>): Promise<T> {
    return this.#lock.run(id, async () => {
      await admit(this.#options, fence)
      return await work()
    })
  }

  /** Kills an unhealthy task so that Marathon replaces it. If that fails, the next read of the app retries. */
  async #replace(appId: string, taskId: string): Promise<void> {
    const { term, signal, log } = this.#options
    const app = this.#apps.get(appId)
    if (app === undefined) return
    try {
      app.publish()
      await this.#change(app.serviceId, { term }, () => this.#changes.replace(appId, taskId))
    } catch (error) {
      if (!signal.aborted)
        log.warn({ err: error, taskId }, 'cannot kill a task that has failed its health checks; retrying later')
    }
  }

  /** If this fails, the next change that Marathon refuses tries again. */
  async #makeRoom(): Promise<void> {
    const { signal, log } = this.#options
    try {
      await this.#changes.cancelWaitingDeployment()
    } catch (error) {
      if (!signal.aborted) log.warn({ err: error }, "cannot make room at Marathon's limit of running deployments")
    }
  }

  /** Starts instances that waited for `max-instances`. If that fails, the next read of the app retries. */
  async #resume(serviceId: ServiceId): Promise<void> {
    const { term, signal, log } = this.#options
    try {
      await this.#change(serviceId, { term }, () => this.#changes.resume(serviceId))
    } catch (error) {
      if (!signal.aborted)
        log.warn({ err: error, serviceId }, 'cannot start instances that waited for max-instances; retrying')
    }
  }
}

import {
  type Clock,
  type InstanceId,
  type LeaderStore,
  type Millis,
  type ServiceId,
  sleep,
  type Term,
  WaiterError,
} from '@waiter/base'
import { type Fence, schedulerError } from '@waiter/schedulers'
import { computeRetryDelayMs, KeyedLock } from '@waiter/schedulers/driver'
import { type ServiceDefinition, STORE_PREFIXES } from '@waiter/services'

export interface StoredService {
  readonly definition: ServiceDefinition
  readonly requested: number
}

export interface StoredTask {
  /** The Mesos task id, which is also the instance id. */
  readonly id: InstanceId
  readonly serviceId: ServiceId
  readonly frameworkId: string
  readonly agentId: string
  /** The agent's address from the offer. `locateAgent` decides which URL is used. */
  readonly agentUrl: string
  readonly hostname: string
  /** The address that routers connect to. */
  readonly host: string
  readonly ports: readonly number[]
  readonly launchedAtMs: Millis
  readonly startedAtMs?: Millis
  readonly healthyAtMs?: Millis | null
  readonly isUnreachable?: boolean
}

interface StoredFramework {
  readonly id?: string | undefined
  readonly term: Term
  readonly group: string
}

export interface FrameworkStoreOptions {
  readonly store: LeaderStore
  /** The name of the platform in the configuration. */
  readonly platform: string
  /** This leader's term, and the Raft group that elected it. Terms of different groups cannot be compared. */
  readonly term: Term
  readonly group: string
  readonly clock: Clock
  readonly signal: AbortSignal
}

/**
 * Stores the state that the next leader needs and Mesos does not keep: the framework id, the services, and the tasks
 * that should run. Writes to one key are ordered, and are retried while this node is the leader.
 */
export class FrameworkStore {
  readonly #options: FrameworkStoreOptions
  readonly #prefix: string
  readonly #versions = new Map<string, number>()
  readonly #lock = new KeyedLock()
  #framework: StoredFramework
  #successorTerm: Term | undefined

  constructor(options: FrameworkStoreOptions) {
    this.#options = options
    this.#prefix = `${STORE_PREFIXES.mesos}${options.platform}/`
    this.#framework = { term: options.term, group: options.group }
  }

  get frameworkId(): string | undefined {
    return this.#framework.id
  }

  async load(): Promise<{ services: StoredService[]; tasks: StoredTask[] }> {
    const services: StoredService[] = []
    const tasks: StoredTask[] = []
    const entries = await this.#retry(() => Array.fromAsync(this.#options.store.list(this.#prefix)))
    for (const { key, value, version } of entries) {
      const name = key.slice(this.#prefix.length)
      this.#versions.set(name, version)
      if (name.startsWith('service/')) services.push(JSON.parse(value))
      else if (name.startsWith('task/')) tasks.push(JSON.parse(value))
      else if (name === 'framework') this.#framework = { ...this.#framework, id: this.#readFramework(value).id }
    }
    return { services, tasks }
  }

  /** @throws WaiterError `WTR_FENCED` if a leader of a higher term has acted */
  async admit({ term }: Fence): Promise<void> {
    this.#requireLead(term)
    if (term === this.#framework.term) return
    this.#framework = { ...this.#framework, term }
    await this.#write('framework', this.#framework)
  }

  saveFrameworkId(id: string | undefined): Promise<void> {
    this.#framework = { ...this.#framework, id }
    return this.#write('framework', this.#framework)
  }

  saveService({ definition, requested }: StoredService): Promise<void> {
    return this.#write(`service/${definition.id}`, { definition, requested })
  }

  removeService(id: ServiceId): Promise<void> {
    return this.#write(`service/${id}`, undefined)
  }

  saveTask(task: StoredTask): Promise<void> {
    return this.#write(`task/${task.id}`, task)
  }

  removeTask(id: InstanceId): Promise<void> {
    return this.#write(`task/${id}`, undefined)
  }

  #write(name: string, record: object | undefined): Promise<void> {
    const value = record && JSON.stringify(record)
    const attempt = () => this.#options.store.compareAndSet(this.#prefix + name, this.#versions.get(name) ?? 0, value)
    return this.#lock.run(name, async () => {
      // After a version conflict, retry with the current version. A conflict usually means that our own earlier attempt
      // was written although it reported an error.
      for (let isWritten = false; !isWritten;) {
        const outcome = await this.#retry(attempt)
        isWritten = outcome.kind === 'written'
        const current = outcome.kind === 'written' ? { value, version: outcome.version } : outcome.current
        if (current?.value === undefined) this.#versions.delete(name)
        else this.#versions.set(name, current.version)
        if (name === 'framework' && current?.value !== undefined) this.#readFramework(current.value)
      }
    })
  }

  async #retry<T>(attempt: () => Promise<T>): Promise<T> {
    for (let failures = 0; ; failures++) {
      this.#requireLead(this.#framework.term)
      try {
        return await attempt()
      } catch (error) {
        if (!(error instanceof WaiterError && error.retryable)) throw error
        await sleep(this.#options.clock, computeRetryDelayMs(failures), this.#options.signal)
      }
    }
  }

  /** Parses the framework record, and detects whether a newer leader wrote it. */
  #readFramework(value: string): StoredFramework {
    const stored = JSON.parse(value) as StoredFramework
    if (stored.group === this.#framework.group && stored.term > this.#framework.term) this.#successorTerm = stored.term
    return stored
  }

  #requireLead(term: Term): void {
    const highest = this.#successorTerm ?? this.#framework.term
    if (term < highest || this.#successorTerm !== undefined)
      throw schedulerError('WTR_FENCED', `The leader of term ${term} was replaced by the leader of term ${highest}.`)
    if (this.#options.signal.aborted) throw schedulerError('WTR_SCHEDULER_STOPPED', 'This node does not lead any more.')
  }
}

import type { InstanceId, ServiceId } from '@waiter/base'
import {
  EventHub,
  type Fence,
  type InstanceRef,
  type KillRequest,
  type KillResult,
  type LogEntry,
  type LogPiece,
  type LogRange,
  type Scheduler,
  type SchedulerEvent,
  type StandbyNote,
  schedulerError,
  type TaskRunner,
} from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import { MemoryMachine } from './memory-machine.ts'

/** A scheduler call that changes state. */
export interface MemoryOrder {
  readonly name: 'create' | 'scale' | 'lower' | 'kill' | 'delete' | 'update' | 'standby'
  readonly serviceId: ServiceId
  readonly count?: number
  readonly instanceId?: InstanceId
}

/** The stdout of every instance. Its stderr is empty. */
const OUTPUT = Buffer.from('abc')

/**
 * The reference implementation of {@link Scheduler}, for tests and benchmarks. It fulfils the contract without starting
 * processes. Instances belong to the {@link MemoryMachine}, so another scheduler on that machine sees them.
 */
export class MemoryScheduler implements Scheduler {
  readonly name = 'memory'
  readonly machine: MemoryMachine
  readonly tasks: TaskRunner
  #hub: EventHub

  constructor(machine: MemoryMachine = new MemoryMachine()) {
    this.machine = machine
    this.tasks = machine.tasks
    this.#hub = this.#createHub()
    machine.subscribe(event => this.#hub.publish(event))
  }

  /**
   * Called before each state-changing scheduler call is executed. A subclass can reject the call by throwing, or delay
   * it by returning a promise.
   */
  protected receive(_order: MemoryOrder): Promise<void> | undefined {
    return undefined
  }

  /**
   * Records that a leader of this term is acting.
   *
   * @throws WaiterError `WTR_FENCED` if a leader with a higher term has already acted
   */
  admit(fence: Fence): void {
    this.machine.admit(fence)
  }

  /** Ends all watches, as a broken connection does. */
  endWatches(): void {
    this.#hub.close()
    this.#hub = this.#createHub()
  }

  watch(signal: AbortSignal): AsyncIterable<SchedulerEvent> {
    return this.#hub.watch(signal)
  }

  async create(definition: ServiceDefinition, count: number, fence: Fence): Promise<void> {
    await this.#carryOut({ name: 'create', serviceId: definition.id, count }, fence, () =>
      this.machine.create(definition, count),
    )
  }

  async scale(serviceId: ServiceId, to: number, fence: Fence): Promise<void> {
    await this.#carryOut({ name: 'scale', serviceId, count: to }, fence, () => this.machine.scale(serviceId, to))
  }

  async lower(serviceId: ServiceId, to: number, fence: Fence): Promise<boolean> {
    const order = { name: 'lower', serviceId, count: to } as const
    return await this.#carryOut(order, fence, () => this.machine.lower(serviceId, to))
  }

  async kill(request: KillRequest, fence: Fence): Promise<KillResult> {
    const { serviceId, instanceId } = request
    const order = { name: 'kill', serviceId, instanceId } as const
    const tookMs = await this.#carryOut(order, fence, () => this.machine.kill(request))
    if (tookMs === undefined) return { kind: 'no-such-instance' }
    await this.machine.pass(tookMs)
    return { kind: 'killed' }
  }

  async delete(serviceId: ServiceId, fence: Fence): Promise<void> {
    const tookMs = await this.#carryOut({ name: 'delete', serviceId }, fence, () => this.machine.delete(serviceId))
    await this.machine.pass(tookMs)
  }

  async update(definition: ServiceDefinition, fence: Fence): Promise<void> {
    const order = { name: 'update', serviceId: definition.id } as const
    await this.#carryOut(order, fence, () => this.machine.update(definition))
  }

  async setStandby(instance: InstanceRef, note: StandbyNote | null, fence: Fence): Promise<boolean> {
    return await this.#carryOut({ name: 'standby', ...instance }, fence, () => this.machine.setStandby(instance, note))
  }

  async logs(instance: InstanceRef, path: string): Promise<readonly LogEntry[]> {
    this.#require(instance)
    if (path !== '') throw noSuchPath(path)
    return [
      { name: 'stdout', type: 'file', size: OUTPUT.length, path: 'stdout' },
      { name: 'stderr', type: 'file', size: 0, path: 'stderr' },
    ]
  }

  async readLog(instance: InstanceRef, path: string, { offset, length }: LogRange): Promise<LogPiece> {
    this.#require(instance)
    if (path !== 'stdout' && path !== 'stderr') throw noSuchPath(path)
    const written = path === 'stdout' ? OUTPUT : Buffer.alloc(0)
    return { content: written.subarray(offset, offset + length), size: written.length }
  }

  /** Executes a state-changing scheduler call. It runs synchronously, unless a subclass delays it in `receive`. */
  async #carryOut<T>(order: MemoryOrder, fence: Fence, work: () => T): Promise<T> {
    const delay = this.receive(order)
    if (delay !== undefined) await delay
    this.machine.admit(fence)
    return work()
  }

  #createHub(): EventHub {
    return new EventHub(() => this.machine.list())
  }

  #require(instance: InstanceRef): void {
    if (this.machine.find(instance) !== undefined) return
    throw schedulerError('WTR_NO_SUCH_INSTANCE', `No instance ${instance.instanceId} is known.`)
  }
}

function noSuchPath(path: string): Error {
  return schedulerError('WTR_BAD_PATH', `There is no ${path}; there are stdout and stderr.`)
}

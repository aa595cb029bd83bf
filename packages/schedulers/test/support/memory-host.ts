import { setImmediate as nextTurn } from 'node:timers/promises'
import type { ServiceId } from '@waiter/base'
import type { ServiceDefinition } from '@waiter/services'
import { MemoryMachine, type MemoryOrder, MemoryScheduler } from '@waiter/testkit/memory-scheduler'
import { type SchedulerErrorCode, schedulerError } from '../../src/errors.ts'
import type { FleetHost } from '../../src/fleet/host-follower.ts'
import type { Scheduler, SchedulerEvent } from '../../src/scheduler.ts'

/** A service is moved to another host after so many failures: more of them show nothing new. */
const FAILURES_MAX = 2

/** A host whose scheduler is in memory, and that can be cut off. For tests of what drives hosts. */
export class MemoryHost extends MemoryScheduler implements FleetHost {
  readonly hostId: string
  readonly orders: MemoryOrder[] = []
  /** The services that were reported to it as used. */
  readonly used: ServiceId[] = []
  /** Every start is refused with this. */
  refusal: SchedulerErrorCode | undefined
  /** Every instance fails instead of becoming healthy. */
  failsStarts = false
  #failures = 0
  #isCutOff = false

  constructor(hostId: string) {
    super(new MemoryMachine({ host: hostId, idPrefix: `${hostId}-` }))
    this.hostId = hostId
    this.machine.program = {
      startsAs: () => (this.failsStarts ? 'starting' : 'healthy'),
      started: instance => {
        if (!this.failsStarts) return
        this.machine.become(instance, 'failed', { exitCode: 1, message: 'Exited with code 1' })
        if (++this.#failures < FAILURES_MAX) this.machine.reconcile(instance.serviceId)
      },
    }
  }

  get scheduler(): Scheduler {
    return this
  }

  capacity(): { readonly cpus: number; readonly memMb: number } {
    return { cpus: 4, memMb: 4096 }
  }

  noteUse(id: ServiceId): void {
    this.used.push(id)
  }

  requested(id: ServiceId): number {
    return this.machine.services.get(id)?.requested ?? 0
  }

  has(id: ServiceId): boolean {
    return this.machine.services.has(id)
  }

  definition(id: ServiceId): ServiceDefinition | undefined {
    return this.machine.services.get(id)?.definition
  }

  /** Disconnects the host from all others. Its instances keep running. Resolves when the others have noticed. */
  async cutOff(): Promise<void> {
    this.#isCutOff = true
    this.endWatches()
    await nextTurn()
  }

  restore(): void {
    this.#isCutOff = false
  }

  override watch(signal: AbortSignal): AsyncIterable<SchedulerEvent> {
    this.#reach()
    return super.watch(signal)
  }

  protected override receive(order: MemoryOrder): undefined {
    this.#reach()
    this.orders.push(order)
    if (this.refusal !== undefined && (order.name === 'create' || order.name === 'scale'))
      throw schedulerError(this.refusal, 'refused')
  }

  #reach(): void {
    if (this.#isCutOff) throw schedulerError('WTR_HOST_UNREACHABLE', 'cut off')
  }
}

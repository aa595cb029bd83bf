import type { CancelTimer, Clock, Logger } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import type { Workload } from '../workload.ts'

/** One instance is changed at a time. Linux lets a user change an autogroup only every 100 ms. */
const PAUSE_MS = 110
const TRIES_MAX = 10

export interface SharingInstance {
  readonly record: Pick<InstanceRecord, 'instanceId' | 'healthyAtMs' | 'endedAtMs'>
  readonly workload: Pick<Workload, 'shareCpu'>
}

/**
 * Divides the CPU weight of a service among its instances, where no cgroup of the service does that: for containers, and
 * for processes on a host that gives Waiter no CPU controller. An instance keeps its full weight while it starts.
 */
export class CpuShares {
  readonly #clock: Clock
  readonly #log: Logger
  readonly #applied = new WeakMap<SharingInstance, number>()
  readonly #due = new Map<SharingInstance, { readonly divisor: number; readonly tries: number }>()
  #cancelNext: CancelTimer | undefined
  #isStopped = false

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock
    this.#log = log
  }

  /** Takes the instances of one service after a change. Their number is rounded to a power of two, to make few changes. */
  divide(instances: Iterable<SharingInstance>): void {
    const serving = [...instances].filter(one => one.workload.shareCpu !== undefined && isServing(one))
    const divisor = 2 ** Math.round(Math.log2(serving.length))
    for (const instance of serving) {
      if (this.#applied.get(instance) === divisor) this.#due.delete(instance)
      else this.#due.set(instance, { divisor, tries: 0 })
    }
    this.#scheduleNext()
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelNext?.()
  }

  #scheduleNext(): void {
    if (this.#isStopped || this.#due.size === 0) return
    this.#cancelNext ??= this.#clock.schedule(PAUSE_MS, () => void this.#step())
  }

  async #step(): Promise<void> {
    await this.#changeNext()
    this.#cancelNext = undefined
    this.#scheduleNext()
  }

  async #changeNext(): Promise<void> {
    for (const [instance, { divisor, tries }] of this.#due) {
      this.#due.delete(instance)
      if (!isServing(instance)) continue
      this.#applied.set(instance, divisor)
      const isDone = await instance.workload.shareCpu?.(divisor).catch(err => {
        this.#log.debug({ err, instanceId: instance.record.instanceId }, 'cannot change the CPU weight of an instance')
        return true
      })
      if (isDone || this.#due.has(instance) || tries + 1 >= TRIES_MAX) return
      this.#applied.delete(instance)
      this.#due.set(instance, { divisor, tries: tries + 1 })
      return
    }
  }
}

function isServing({ record }: SharingInstance): boolean {
  return record.healthyAtMs !== null && record.endedAtMs === null
}

import type { CancelTimer, Clock, Logger } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import type { Workload } from '../workload.ts'

/** One instance is changed at a time. Linux lets a user change an autogroup only every 100 ms. */
const PAUSE_MS = 110
const TRIES_MAX = 10
/** The crowd is the number of services in units of this many. It has a limit, because most services of a large crowd idle. */
const SERVICES_PER_CROWD = 4
const CROWD_MAX = 4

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
  readonly #applied = new WeakMap<SharingInstance, { readonly divisor: number; readonly crowd: number }>()
  /** The serving instances of each service that has any. */
  readonly #serving = new Map<string, readonly SharingInstance[]>()
  #crowd = 1
  readonly #due = new Map<SharingInstance, { readonly divisor: number; readonly tries: number }>()
  #cancelNext: CancelTimer | undefined
  #isStopped = false

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock
    this.#log = log
  }

  /** Takes the instances of one service after a change. Their number is rounded to a power of two, to make few changes. */
  divide(serviceId: string, instances: Iterable<SharingInstance>): void {
    const serving = [...instances].filter(one => one.workload.shareCpu !== undefined && isServing(one))
    if (serving.length > 0) this.#serving.set(serviceId, serving)
    else this.#serving.delete(serviceId)
    const crowd = Math.min(CROWD_MAX, Math.max(1, roundToPowerOfTwo(this.#serving.size / SERVICES_PER_CROWD)))
    const changed = crowd === this.#crowd ? [serving] : this.#serving.values()
    this.#crowd = crowd
    for (const ofService of changed) this.#plan(ofService)
    this.#scheduleNext()
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelNext?.()
  }

  #plan(serving: readonly SharingInstance[]): void {
    const divisor = roundToPowerOfTwo(serving.length)
    for (const instance of serving) {
      const applied = this.#applied.get(instance)
      if (applied?.divisor === divisor && applied.crowd === this.#crowd) this.#due.delete(instance)
      else this.#due.set(instance, { divisor, tries: 0 })
    }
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
      this.#applied.set(instance, { divisor, crowd: this.#crowd })
      const isDone = await instance.workload.shareCpu?.(divisor, this.#crowd).catch(err => {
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

function roundToPowerOfTwo(count: number): number {
  return 2 ** Math.round(Math.log2(count))
}

function isServing({ record }: SharingInstance): boolean {
  return record.healthyAtMs !== null && record.endedAtMs === null
}

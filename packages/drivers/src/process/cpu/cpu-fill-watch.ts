import type { CancelTimer, Clock, Millis } from '@waiter/base'
import type { CpuActivity } from './cpu-activity.ts'
import type { HostCpu } from './host-cpu.ts'

const LOOK_MS = 250
/** A service is watched for this long after it has last grown, or has filled the cores. */
const WATCH_MS = 10_000
/** Only the services that have grown last are watched. */
const SERVICES_MAX = 4
/** The oldest instances stand for all, because a queue gives each the same load. */
const MEASURED_MAX = 16
/** A service fills the cores if they idle for less than the first share of their time, and it uses over the second. */
const IDLE_SHARE_MAX = 0.1
const OWN_SHARE_MIN = 1 / 3
/** No instance is measured on a host that idles for this share of its time. */
const QUIET_SHARE = 0.5

interface Measurable {
  readActivity(): Promise<CpuActivity | null>
}

interface Reading {
  readonly atMs: Millis
  readonly cpuMs: number
}

export interface CpuFillHooks<Service> {
  listHealthy(service: Service): readonly Measurable[]
  /** Called after each look, and with false when the service is no longer watched. */
  report(service: Service, fillsCpu: boolean): void
}

/** Finds the growing services whose healthy instances already fill the host's cores. It rests while none grows. */
export class CpuFillWatch<Service> {
  readonly #clock: Clock
  readonly #cpu: HostCpu
  readonly #hooks: CpuFillHooks<Service>
  readonly #watchedUntilMs = new Map<Service, Millis>()
  /** The CPU times at the last look. */
  #readings = new Map<Measurable, Reading>()
  #cancelLook: CancelTimer | undefined

  constructor(clock: Clock, cpu: HostCpu, hooks: CpuFillHooks<Service>) {
    this.#clock = clock
    this.#cpu = cpu
    this.#hooks = hooks
  }

  noteGrowth(service: Service): void {
    this.#watch(service)
    for (const oldest of [...this.#watchedUntilMs.keys()].slice(0, -SERVICES_MAX)) this.#drop(oldest)
    if (this.#cancelLook === undefined) this.#scheduleLook()
  }

  stop(): void {
    this.#cancelLook?.()
    this.#watchedUntilMs.clear()
  }

  #watch(service: Service): void {
    this.#watchedUntilMs.delete(service)
    this.#watchedUntilMs.set(service, this.#clock.nowMs() + WATCH_MS)
  }

  #drop(service: Service): void {
    this.#watchedUntilMs.delete(service)
    this.#hooks.report(service, false)
  }

  #scheduleLook(): void {
    const [fromMs, idleBeforeMs] = [this.#clock.nowMs(), this.#cpu.readIdleMs()]
    this.#cancelLook = this.#clock.schedule(LOOK_MS, () => void this.#look(fromMs, idleBeforeMs))
  }

  async #look(fromMs: Millis, idleBeforeMs: number | null): Promise<void> {
    const coreMs = (this.#clock.nowMs() - fromMs) * this.#cpu.cores
    const idleMs = this.#cpu.readIdleMs()
    const idleShare = idleMs === null || idleBeforeMs === null ? 1 : (idleMs - idleBeforeMs) / coreMs
    const before = this.#readings
    this.#readings = new Map()
    const judge = async (service: Service): Promise<void> => {
      const ownCores = idleShare < QUIET_SHARE ? await this.#measure(service, before) : 0
      const untilMs = this.#watchedUntilMs.get(service)
      if (untilMs === undefined) return
      const fillsCpu = idleShare < IDLE_SHARE_MAX && ownCores > OWN_SHARE_MIN * this.#cpu.cores
      if (fillsCpu) this.#watch(service)
      if (fillsCpu || this.#clock.nowMs() < untilMs) this.#hooks.report(service, fillsCpu)
      else this.#drop(service)
    }
    await Promise.all([...this.#watchedUntilMs.keys()].map(judge))
    this.#cancelLook = undefined
    if (this.#watchedUntilMs.size > 0) this.#scheduleLook()
    else this.#readings.clear()
  }

  /** Returns the cores that a service has used since the last look. An instance counts from its second reading on. */
  async #measure(service: Service, before: ReadonlyMap<Measurable, Reading>): Promise<number> {
    const instances = this.#hooks.listHealthy(service)
    let cores = 0
    const add = async (instance: Measurable): Promise<void> => {
      const activity = await instance.readActivity().catch(() => null)
      if (activity === null) return
      const [last, atMs] = [before.get(instance), this.#clock.nowMs()]
      this.#readings.set(instance, { atMs, cpuMs: activity.cpuMs })
      if (last !== undefined) cores += Math.max(0, activity.cpuMs - last.cpuMs) / (atMs - last.atMs)
    }
    await Promise.all(instances.slice(0, MEASURED_MAX).map(add))
    return cores * Math.max(1, instances.length / MEASURED_MAX)
  }
}

import { isDeepStrictEqual } from 'node:util'
import { type CancelTimer, type Clock, type Logger, MIB, type Millis } from '@waiter/base'
import type { StandbyNote, StandbyRecord } from '@waiter/schedulers'
import type { HostMemory } from './host-memory.ts'
import type { Instance } from './instance.ts'

/** How often the host's free memory is checked while any instance is on standby. */
const CHECK_MS = 1_000
const MEASURE_MS = 10_000
/** The limit on instances that one check measures. With many instances, each is measured less often than `MEASURE_MS`. */
const MEASURED_PER_CHECK_MAX = 8
/** The CPU use of an instance is its mean over this time. */
const CPU_WINDOW_MS = 60_000
/** Standby leaves this share of the host's memory free, beside the `mem` of the instances that are starting. */
const FREE_SHARE_MIN = 0.1
/** The host is under memory pressure if processes wait for memory for more than this share of the time. */
const STALLED_SHARE_MAX = 0.1

export type StandbyInstance = Pick<Instance, 'record' | 'isActive' | 'isStopping' | 'setStandby'> & {
  readonly workload: Pick<Instance['workload'], 'readMemoryBytes' | 'readCpuMs'>
}

export interface HostStandbyOptions {
  readonly clock: Clock
  readonly log: Logger
  readHostMemory(): HostMemory
  /** Returns the sum of `mem` over the instances that are not healthy yet. */
  startingMemMb(): number
}

interface Meter {
  measuredAtMs: Millis
  cpuMs: number | null
  window: { readonly sinceMs: Millis; readonly cpuMs: number } | undefined
}

/**
 * Measures this host's instances on standby, and reports how much memory the host can spare for them. The leader stops
 * them, because it must take them from the routers first.
 */
export class HostStandby {
  readonly #options: HostStandbyOptions
  /** The instances on standby, least recently measured first. They stay here until their processes have ended. */
  readonly #meters = new Map<StandbyInstance, Meter>()
  #cancelCheck: CancelTimer | undefined
  #isStopped = false

  constructor(options: HostStandbyOptions) {
    this.#options = options
  }

  /** Implements `Scheduler.setStandby` for an instance of this host. */
  async set(instance: StandbyInstance | undefined, note: StandbyNote | null): Promise<boolean> {
    if (!instance?.isActive) return false
    if (note === null) {
      this.#meters.delete(instance)
      instance.setStandby(undefined)
      return true
    }
    const bytes = await instance.workload.readMemoryBytes()
    if (bytes === null || !instance.isActive || this.#isStopped) return false
    instance.setStandby({ note, place: 'this host', memMb: Math.ceil(bytes / MIB) })
    this.follow(instance)
    this.checkMemory()
    return true
  }

  /** Starts measuring an instance, if it is on standby. */
  follow(instance: StandbyInstance): void {
    if (instance.record.standby === undefined) return
    this.#meters.set(instance, { measuredAtMs: Number.NEGATIVE_INFINITY, cpuMs: null, window: undefined })
    this.#scheduleCheck()
  }

  /** Reports in the instances' records whether the host needs some of their memory. */
  checkMemory(): void {
    let usedMb = 0
    let isAnyStopping = false
    for (const instance of this.#meters.keys()) {
      if (instance.isActive || instance.isStopping) usedMb += instance.record.standby?.memMb ?? 0
      else this.#meters.delete(instance)
      isAnyStopping ||= instance.isStopping
    }
    if (this.#meters.size === 0) return
    const { totalMb, availableMb, stalledShare } = this.#options.readHostMemory()
    const lackingMb = FREE_SHARE_MIN * totalMb + this.#options.startingMemMb() - availableMb
    // Pressure does not tell how much is lacking, so the instances stop one after the other while it lasts.
    const shortMb = Math.max(lackingMb, stalledShare > STALLED_SHARE_MAX && !isAnyStopping ? 1 : 0)
    const limit = shortMb > 0 ? { placeMemMbMax: Math.max(0, Math.floor(usedMb - shortMb)) } : {}
    for (const instance of this.#meters.keys())
      this.#change(instance, ({ placeMemMbMax: _, ...rest }) => ({ ...rest, ...limit }))
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelCheck?.()
  }

  #scheduleCheck(): void {
    if (this.#isStopped || this.#meters.size === 0) return
    this.#cancelCheck ??= this.#options.clock.schedule(CHECK_MS, () => {
      this.#cancelCheck = undefined
      this.#check().catch(cause =>
        this.#options.log.warn({ cause: String(cause) }, 'cannot measure the instances on standby; retrying'),
      )
      this.#scheduleCheck()
    })
  }

  async #check(): Promise<void> {
    this.checkMemory()
    const nowMs = this.#options.clock.nowMs()
    const due = [...this.#meters].filter(([, { measuredAtMs }]) => nowMs >= measuredAtMs + MEASURE_MS)
    await Promise.all(due.slice(0, MEASURED_PER_CHECK_MAX).map(entry => this.#measure(...entry, nowMs)))
  }

  async #measure(instance: StandbyInstance, meter: Meter, nowMs: Millis): Promise<void> {
    meter.measuredAtMs = nowMs
    this.#meters.delete(instance)
    this.#meters.set(instance, meter)
    const cpuMs = await instance.workload.readCpuMs()
    // Measuring memory is expensive, and an instance that has not run cannot have grown.
    const bytes = cpuMs !== null && cpuMs === meter.cpuMs ? null : await instance.workload.readMemoryBytes()
    if (this.#meters.get(instance) !== meter) return
    const memory = bytes === null ? {} : { memMb: Math.ceil(bytes / MIB) }
    const cpus = noteCpu(meter, cpuMs, nowMs)
    this.#change(instance, report => ({ ...report, ...memory, ...(cpus !== undefined && { cpus }) }))
  }

  #change(instance: StandbyInstance, change: (report: StandbyRecord) => StandbyRecord): void {
    const { standby } = instance.record
    if (standby === undefined || !instance.isActive || this.#isStopped) return
    const next = change(standby)
    if (!isDeepStrictEqual(next, standby)) instance.setStandby(next)
  }
}

/** Records a reading of the CPU time. Returns the mean use in cores, to a hundredth, if the reading ends a window. */
function noteCpu(meter: Meter, cpuMs: number | null, nowMs: Millis): number | undefined {
  meter.cpuMs = cpuMs
  const { window } = meter
  if (cpuMs === null || (window !== undefined && nowMs < window.sinceMs + CPU_WINDOW_MS)) return undefined
  meter.window = { sinceMs: nowMs, cpuMs }
  return window && Math.round((100 * Math.max(0, cpuMs - window.cpuMs)) / (nowMs - window.sinceMs)) / 100
}

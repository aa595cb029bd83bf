import type { CancelTimer, Clock, Millis } from '@waiter/base'
import { CheapStarts } from './cheap-starts.ts'
import { chooseStart, type StartChoice, type UnfinishedStart } from './choose-start.ts'
import type { CpuActivity } from './cpu-activity.ts'
import type { HostCpu } from './host-cpu.ts'

/** The pause between two looks is this part of the youngest start's age, so a start that only waits is noticed early. */
const PAUSE = { agePart: 0.25, msMin: 4, msMax: 100 }
/** Each look measures all starts that were busy, and this many of the others. */
const QUIET_PER_LOOK = 8
const BUSY_LOAD = 0.5
/** A start that cannot be measured, such as a container that the engine is creating, counts as busy up to this age. */
const UNMEASURED_BUSY_MS = 2_000
/** Linux counts CPU time in steps of 10 ms, so a shorter time says too little. A longer one says too little about now. */
const WINDOW = { msMin: 50, msMax: 1_000 }

/** Returns null if the start cannot be measured at present. */
export type ReadActivity = () => Promise<CpuActivity | null>

/** One start, from its admission until it is healthy or has ended. */
export interface AdmittedStart {
  /** Says how to measure the start, once it has a process or a container. */
  follow(read: ReadActivity): void
  end(isHealthy: boolean): void
}

interface Start<Service> extends Omit<UnfinishedStart<Service>, 'ageMs' | 'load' | 'cpuMs'> {
  readonly admittedAtMs: Millis
  read: ReadActivity | undefined
  isBeingRead: boolean
  /** Undefined while the start cannot be measured. One that can counts as busy until it has been. */
  load: number | undefined
  cpuMs: number
  readAtMs: Millis
}

/**
 * Keeps the unfinished starts of a host, and says who may begin another (`chooseStart`). It measures them and the host
 * only while a service has to wait.
 */
export class StartAdmission<Service> {
  readonly #clock: Clock
  readonly #cpu: HostCpu
  readonly #onNews: () => void
  /** The least recently measured start comes first. */
  readonly #starts = new Set<Start<Service>>()
  readonly #cheap = new CheapStarts<Service>()
  /** The beginning of the time over which free cores are being measured, and the CPU time of starts since then. */
  #window = { fromMs: Number.NEGATIVE_INFINITY, idleMs: 0, startsCpuMs: 0 }
  #freeCores = 0
  #lookedAtMs: Millis = Number.NEGATIVE_INFINITY
  #cancelLook: CancelTimer | undefined

  /** @param onNews is called when `choose` may have another answer */
  constructor(clock: Clock, cpu: HostCpu, onNews: () => void) {
    this.#clock = clock
    this.#cpu = cpu
    this.#onNews = onNews
  }

  /** Returns the waiting service that may start an instance now. If there is none, `onNews` will be called. */
  choose(
    waiting: Iterable<Service>,
    facts: Pick<StartChoice<Service>, 'hasInstance' | 'ownerOf'>,
  ): Service | undefined {
    const nowMs = this.#clock.nowMs()
    const starts = Array.from(this.#starts, ({ service, isFirst, load, cpuMs, admittedAtMs }) => {
      const ageMs = nowMs - admittedAtMs
      const weight = this.#cheap.weigh(service, isFirst, nowMs)
      return { service, isFirst, load: weight * (load ?? Number(ageMs < UNMEASURED_BUSY_MS)), cpuMs, ageMs }
    })
    const freeCores = nowMs - this.#window.fromMs > WINDOW.msMax ? 0 : this.#freeCores
    const chosen = chooseStart({ cores: this.#cpu.cores, freeCores, starts, waiting, ...facts })
    if (chosen === undefined && this.#cancelLook === undefined) {
      const youngestMs = starts.reduce((least, { ageMs }) => Math.min(least, ageMs), Number.POSITIVE_INFINITY)
      const leastMs = PAUSE.msMin * this.#cheap.countPerCore(nowMs)
      const pauseMs = Math.min(PAUSE.msMax, Math.max(leastMs, youngestMs * PAUSE.agePart))
      this.#cancelLook = this.#clock.schedule(Math.max(0, this.#lookedAtMs + pauseMs - nowMs), () => this.#look())
    }
    return chosen
  }

  admit(service: Service, isFirst: boolean): AdmittedStart {
    const nowMs = this.#clock.nowMs()
    const unmeasured = { read: undefined, isBeingRead: false, load: undefined, cpuMs: 0, readAtMs: nowMs }
    const start: Start<Service> = { service, isFirst, admittedAtMs: nowMs, ...unmeasured }
    this.#starts.add(start)
    return {
      follow: read => {
        start.read = read
        start.load = 1
        start.readAtMs = this.#clock.nowMs()
      },
      end: isHealthy => this.#end(start, isHealthy),
    }
  }

  stop(): void {
    this.#cancelLook?.()
    this.#starts.clear()
  }

  #end(start: Start<Service>, isHealthy: boolean): void {
    if (!this.#starts.delete(start)) return
    const nowMs = this.#clock.nowMs()
    // The start may have computed ever since it was last measured.
    const cpuMsMax = start.cpuMs + nowMs - start.readAtMs
    const isCheap = start.read !== undefined && this.#cheap.noteEnd(start.service, cpuMsMax, nowMs)
    if (isHealthy && !isCheap && this.#cancelLook !== undefined) void this.#measureEnded(start)
    this.#onNews()
  }

  /** On a full machine, even a cheap start takes long. So while others wait, its CPU time is read once more. */
  async #measureEnded({ service, read, cpuMs }: Start<Service>): Promise<void> {
    const activity = await read?.().catch(() => null)
    if (activity == null) return
    this.#cheap.noteProgress(activity.cpuMs)
    if (this.#cheap.noteEnd(service, Math.max(cpuMs, activity.cpuMs), this.#clock.nowMs())) this.#onNews()
  }

  #look(): void {
    const nowMs = this.#clock.nowMs()
    this.#cancelLook = undefined
    this.#lookedAtMs = nowMs
    this.#measureHost(nowMs)
    let quiet = 0
    for (const start of [...this.#starts]) {
      if (start.read === undefined || start.isBeingRead || nowMs - start.readAtMs < PAUSE.msMin) continue
      if ((start.load ?? 1) >= BUSY_LOAD || quiet++ < QUIET_PER_LOOK) void this.#measureStart(start, start.read)
    }
    this.#onNews()
  }

  #measureHost(nowMs: Millis): void {
    const { fromMs, idleMs: idleBeforeMs, startsCpuMs } = this.#window
    const windowMs = nowMs - fromMs
    if (windowMs < WINDOW.msMin) return
    const idleMs = this.#cpu.readIdleMs()
    if (idleMs === null) this.#freeCores = this.#cpu.cores
    else this.#freeCores = windowMs > WINDOW.msMax ? 0 : (idleMs - idleBeforeMs + startsCpuMs) / windowMs
    this.#window = { fromMs: nowMs, idleMs: idleMs ?? 0, startsCpuMs: 0 }
  }

  async #measureStart(start: Start<Service>, read: ReadActivity): Promise<void> {
    start.isBeingRead = true
    const activity = await read().catch(() => null)
    start.isBeingRead = false
    if (activity === null) start.load = undefined
    if (activity === null || !this.#starts.delete(start)) return
    this.#starts.add(start)
    const nowMs = this.#clock.nowMs()
    const [usedMs, passedMs] = [Math.max(0, activity.cpuMs - start.cpuMs), nowMs - start.readAtMs]
    // A start counts as one core at most, in its load as well as among the free cores.
    start.load = activity.isRunnable ? 1 : Math.min(1, usedMs / Math.max(WINDOW.msMin, passedMs))
    this.#window.startsCpuMs += Math.min(usedMs, passedMs, PAUSE.msMax)
    start.cpuMs = Math.max(start.cpuMs, activity.cpuMs)
    start.readAtMs = nowMs
    if (start.load >= BUSY_LOAD) this.#cheap.noteProgress(start.cpuMs)
    if (start.load < BUSY_LOAD) this.#onNews()
  }
}

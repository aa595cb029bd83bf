import { setImmediate as nextTurn } from 'node:timers/promises'
import { type CancelTimer, type Clock, type Logger, MIB, type Millis, momentOf } from '@waiter/base'
import { type InstanceRecord, type ServiceUsage, UsageTotals } from '@waiter/schedulers'
import { waitAtMost } from '@waiter/schedulers/driver'
import type { UsageReading } from './usage-meter.ts'
import type { Workload } from './workload.ts'

/** A new instance is measured at these ages, so that it is not missed if it exits before the leader asks. */
const EARLY_AGES_MS = [2_000, 8_000]
/** The limits of one report. The instances that are left out come first in the next one. */
const MEASURED_PER_REPORT_MAX = 1_000
const REPORT_MS_MAX = 2_000
const MEASURED_PER_TURN = 16
/** How long the stop of an instance waits for its last reading. */
export const LAST_READING_MS_MAX = 250

export interface MeasuredInstance {
  readonly record: Pick<InstanceRecord, 'serviceId' | 'startedAtMs' | 'flags'>
  readonly workload: Pick<Workload, 'readUsage'>
  /** Receives each reading of the memory. */
  noteMemory?(usedBytes: number): void
}

interface Account {
  /** The time and the CPU time up to which the instance is in the totals. An adopted instance begins without them. */
  counted: { readonly atMs: Millis; readonly cpuMs: number; readonly cpuWaitMs: number } | undefined
  cancelEarly: readonly CancelTimer[]
}

/** Implements `Scheduler.takeUsage` for the instances of this host. */
export class HostUsage {
  readonly #clock: Clock
  readonly #log: Logger
  /** The running instances, least recently measured first. */
  readonly #accounts = new Map<MeasuredInstance, Account>()
  readonly #totals = new UsageTotals()

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock
    this.#log = log
  }

  /** @param isAdopted true if an earlier Waiter has started the instance, and may have reported its use so far */
  follow(instance: MeasuredInstance, isAdopted: boolean): void {
    const atMs = momentOf(instance.record.startedAtMs, this.#clock)
    const counted = isAdopted ? undefined : { atMs, cpuMs: 0, cpuWaitMs: 0 }
    const ages = isAdopted ? [] : EARLY_AGES_MS
    const cancelEarly = ages.map(ageMs => this.#clock.schedule(ageMs, () => void this.#measure(instance)))
    this.#accounts.set(instance, { counted, cancelEarly })
  }

  /** Measures an instance that is about to be stopped. Returns a promise if the stop should wait a moment for that. */
  measureLast(instance: MeasuredInstance): Promise<void> | undefined {
    const measured = this.#measure(instance)
    return measured && waitAtMost(this.#clock, LAST_READING_MS_MAX, measured)
  }

  /** Forgets an instance that has ended. One that was killed for its memory has used at least `memMb`. */
  finish(instance: MeasuredInstance, memMb: number): void {
    const account = this.#accounts.get(instance)
    if (account === undefined) return
    const bytes = memMb * MIB
    if (instance.record.flags.includes('memory-limit-exceeded'))
      this.#count(instance, account, { memBytes: bytes, peakBytes: bytes, cpuMs: account.counted?.cpuMs ?? 0 })
    for (const cancel of account.cancelEarly) cancel()
    this.#accounts.delete(instance)
  }

  async take(): Promise<readonly ServiceUsage[]> {
    const endMs = this.#clock.nowMs() + REPORT_MS_MAX
    const due = [...this.#accounts.keys()].slice(0, MEASURED_PER_REPORT_MAX)
    for (let at = 0; at < due.length && this.#clock.nowMs() < endMs; at += MEASURED_PER_TURN) {
      const pending = due.slice(at, at + MEASURED_PER_TURN).flatMap(instance => this.#measure(instance) ?? [])
      if (pending.length > 0) await waitAtMost(this.#clock, endMs - this.#clock.nowMs(), Promise.all(pending))
      else await nextTurn()
    }
    return this.#totals.take()
  }

  stop(): void {
    for (const { cancelEarly } of this.#accounts.values()) for (const cancel of cancelEarly) cancel()
    this.#accounts.clear()
  }

  #measure(instance: MeasuredInstance): Promise<void> | undefined {
    const account = this.#accounts.get(instance)
    if (account === undefined) return undefined
    this.#accounts.delete(instance)
    this.#accounts.set(instance, account)
    const reading = instance.workload.readUsage()
    if (reading instanceof Promise)
      return reading.then(
        settled => this.#count(instance, account, settled),
        cause => this.#log.debug({ cause: String(cause) }, 'cannot measure an instance'),
      )
    this.#count(instance, account, reading)
    return undefined
  }

  #count(instance: MeasuredInstance, account: Account, reading: UsageReading | null): void {
    if (reading === null) return
    instance.noteMemory?.(reading.memBytes)
    const { counted } = account
    const atMs = this.#clock.nowMs()
    const cpuWaitMs = Math.max(reading.cpuWaitMs ?? 0, counted?.cpuWaitMs ?? 0)
    account.counted = { atMs, cpuMs: Math.max(reading.cpuMs, counted?.cpuMs ?? 0), cpuWaitMs }
    if (counted === undefined) return
    const measuredMs = Math.max(1, atMs - counted.atMs)
    this.#totals.add({
      serviceId: instance.record.serviceId,
      measuredMs,
      cpuMs: account.counted.cpuMs - counted.cpuMs,
      cpuWaitMs: cpuWaitMs - counted.cpuWaitMs,
      memMbMs: (measuredMs * reading.memBytes) / MIB,
      peakMemMb: reading.peakBytes / MIB,
    })
  }
}

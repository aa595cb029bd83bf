import { type Clock, type Logger, type Millis, sleep, type Term } from '@waiter/base'
import type { HistoryHosts, RecordedDemand } from '@waiter/protocol'
import type { Scheduler } from '@waiter/schedulers'
import { axisOf, describeAxis, type HistoryQuery, type UsageHistory } from '@waiter/status'
import type { ManagedService } from '../services/managed-service.ts'
import { DEMAND_LIMITS, DemandSeries } from './demand-series.ts'
import { HistoryCopies } from './history-copies.ts'
import { HistoryRecorder } from './history-recorder.ts'
import { HistoryStore } from './history-store.ts'
import type { Interval } from './interval.ts'
import { QuestionQueue } from './question-queue.ts'
import { coarsen, INTERVAL_MS, type Row } from './row.ts'
import { SerialQueue } from './serial-queue.ts'
import { ALL_SERVICES, type Series, serviceKey, tokenKey } from './series.ts'
import { type FindToken, ServiceLabels } from './service-labels.ts'
import { Summary, selectOwn } from './summarize.ts'

/** A new leader compares its files with those of the other hosts after this time, so that its first decisions go first. */
const FIRST_EXCHANGE_MS = 1_000
/** The longest time that a stop waits for the last file and its copies. */
const STOP_MS_MAX = 3_000
/** The limit on closed intervals that wait for the disk. Further ones are dropped. */
const UNSAVED_MAX = 6
const ROWS_PER_TURN = 2_000

const UNREADABLE = 'Some files of the statistics could not be read, so figures are missing.'
const UNWRITABLE = "The leader cannot write the statistics, so recent figures are missing. Check its host's disk."

export interface HistoryOptions {
  readonly hosts: HistoryHosts
  readonly term: Term
  readonly scheduler: Pick<Scheduler, 'takeUsage'>
  readonly findToken: FindToken
  readonly clock: Clock
  readonly log: Logger
}

/** The leader's record of the past: it saves and copies what `recorder` counts, and answers questions about it. */
export class History {
  readonly recorder: HistoryRecorder
  readonly #options: HistoryOptions
  readonly #labels: ServiceLabels
  readonly #store: HistoryStore
  readonly #copies: HistoryCopies
  readonly #startedAtMs: Millis
  readonly #unsaved = new Set<Interval>()
  readonly #stopped = new AbortController()
  readonly #fileWork = new SerialQueue()
  readonly #questions: QuestionQueue
  #isUnwritable = false
  #stopping: Promise<void> | undefined

  constructor(options: HistoryOptions) {
    const { hosts, clock, log } = options
    this.#options = options
    this.recorder = new HistoryRecorder(clock, options.term, interval => void this.#save(interval))
    this.#labels = new ServiceLabels(options.findToken)
    this.#store = new HistoryStore(hosts.local, clock, log)
    this.#copies = new HistoryCopies(hosts, clock, log)
    this.#questions = new QuestionQueue(clock)
    this.#startedAtMs = clock.nowMs()
    const exchange = (): void => void this.#copies.exchange('all')
    for (const end of [clock.schedule(FIRST_EXCHANGE_MS, exchange), hosts.onPeersChange(exchange)])
      this.#stopped.signal.addEventListener('abort', end)
  }

  /** Saves the open interval and copies it. Resolves when that is done or has taken too long. Never rejects. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  read({ period, tokens = [], serviceId, user = '' }: HistoryQuery): Promise<UsageHistory> {
    const keys = new Set(tokens.length > 0 ? tokens.map(tokenKey) : [serviceKey(serviceId ?? ALL_SERVICES)])
    const { stepMs, steps } = axisOf(period, 0)
    return this.#questions.add(user, sizeOf(keys.size, steps * stepMs), async () => {
      const axis = axisOf(period, this.#options.clock.wallMs())
      const { series, beginsMs, isComplete } = await this.#find(
        keys,
        tokens.length > 0 ? { tokens } : { serviceId },
        axis.startMs,
      )
      const summary = new Summary(axis)
      await this.#inTurns(
        series,
        ({ rows }) => rows.length,
        one => summary.add(one, keys),
      )
      const warnings = [...(isComplete ? [] : [UNREADABLE]), ...(this.#isUnwritable ? [UNWRITABLE] : [])]
      return { ...describeAxis(axis), ...summary.finish(beginsMs), warnings }
    })
  }

  /** Routers count per service, so tokens that share a service each get all its traffic. */
  readDemand(token: string, seconds: number, user: string): Promise<RecordedDemand> {
    const lengthMs = Math.min(DEMAND_LIMITS.hours * 3_600, seconds) * 1_000
    return this.#questions.add(user, sizeOf(1, lengthMs), async () => {
      const untilMs = Math.ceil(this.#options.clock.wallMs())
      const askedMs = untilMs - lengthMs
      const { series, beginsMs } = await this.#find(new Set([tokenKey(token)]), { tokens: [token] }, askedMs)
      const rows: Row[] = []
      await this.#inTurns(
        series,
        one => one.rows.length,
        one => rows.push(...one.rows.filter(({ atMs }) => atMs > askedMs - 60_000 && atMs <= untilMs)),
      )
      rows.sort((a, b) => a.atMs - b.atMs)
      const demand = new DemandSeries()
      await this.#inTurns(
        coarsen(rows, INTERVAL_MS),
        ({ arrivals }) => arrivals.length / 10,
        row => demand.add(row),
      )
      const intervals = demand.read(askedMs)
      return {
        sinceMs: Math.floor(Math.min(Math.max(askedMs, beginsMs), intervals[0]?.[0] ?? untilMs)),
        untilMs,
        intervalMs: demand.intervalMs,
        startSeconds: demand.startSeconds,
        intervals: intervals.map(([startMs, arrivals, busyMs]) => [startMs, arrivals, Math.round(busyMs)]),
      }
    })
  }

  #find(keys: ReadonlySet<string>, { tokens = [], serviceId }: Omit<HistoryQuery, 'period'>, sinceMs: Millis) {
    const { clock } = this.#options
    return this.#fileWork.add(async () => {
      const found = await this.#store.find(keys, sinceMs)
      const deletions = tokens.flatMap(token => this.#labels.findDeletion(token) ?? [])
      const others = [
        ...this.#findUnsaved(new Set(tokens), serviceId),
        ...deletions.map(label => ({ label, rows: [] })),
      ]
      const all = [...found.series, ...others.map(({ label, rows }) => ({ label, readRows: () => rows }))]
      const startedMs = clock.wallMs() - (clock.nowMs() - this.#startedAtMs)
      return { ...found, series: selectOwn(all, keys), beginsMs: Math.min(found.beginsMs, startedMs) }
    })
  }

  #findUnsaved(tokens: ReadonlySet<string>, serviceId: string | undefined): Series[] {
    // This runs for every service that has instances, so it builds no keys.
    const isWanted = ({ id, references }: ManagedService): boolean =>
      id === serviceId || (tokens.size > 0 && references.tokenNames.some(name => tokens.has(name)))
    return [...this.#unsaved, ...this.recorder.peek(isWanted)].flatMap(interval => [
      ...interval.series(service => (isWanted(service) ? this.#labels.labelOf(service) : undefined)),
    ])
  }

  async #save(interval: Interval): Promise<void> {
    if (this.#unsaved.size >= UNSAVED_MAX) return this.#noteFailure(new Error('the disk is too slow'))
    this.#unsaved.add(interval)
    const { signal } = this.#stopped
    if (!signal.aborted) await this.#addUsage(interval)
    const isWritten = await this.#write(interval)
    try {
      // On a full disk a merge would fail, too, but expired files make room.
      if (!isWritten) return void (await this.#fileWork.add(() => this.#store.prune(true)))
      // Each merge takes a turn of its own, so that questions and new intervals need not wait for all of them.
      for (let isDue = true; isDue && !signal.aborted;) isDue = await this.#fileWork.add(() => this.#store.tidy())
    } catch (error) {
      this.#noteFailure(error)
    }
    if (!signal.aborted) await this.#copies.exchange('keepers')
  }

  /** Writes an interval, unless that has been done. @returns false if the write has failed */
  #write(interval: Interval): Promise<boolean> {
    return this.#fileWork.add(async () => {
      if (!this.#unsaved.has(interval)) return true
      try {
        await this.#store.write(
          interval,
          interval.series(service => this.#labels.labelOf(service)),
        )
        this.#isUnwritable = false
        return true
      } catch (error) {
        this.#noteFailure(error)
        return false
      } finally {
        this.#unsaved.delete(interval)
      }
    })
  }

  /** Adds memory and CPU to the services that were active. Measurements alone make no service active. */
  async #addUsage({ rows }: Interval): Promise<void> {
    if (rows.size === 0) return
    const usages = (await this.#options.scheduler.takeUsage?.().catch(() => undefined)) ?? []
    const rowById = new Map([...rows].map(([{ id }, row]) => [id, row]))
    for (const { serviceId, measuredMs, cpuMs, cpuWaitMs = 0, memMbMs, peakMemMb } of usages)
      Object.assign(rowById.get(serviceId) ?? {}, { measuredMs, cpuMs, cpuWaitMs, memMbMs, memPeakMb: peakMemMb })
  }

  async #stop(): Promise<void> {
    this.#stopped.abort()
    this.recorder.stop()
    const done = new AbortController()
    const saved = Promise.all([...this.#unsaved].map(interval => this.#write(interval)))
    const copied = saved.then(writes => (writes.length > 0 ? this.#copies.exchange('keepers') : undefined))
    await Promise.race([copied, sleep(this.#options.clock, STOP_MS_MAX, done.signal)])
    done.abort()
    this.#copies.stop()
  }

  #noteFailure(error: unknown): void {
    if (!this.#isUnwritable) this.#options.log.warn({ err: error }, 'could not write the statistics')
    this.#isUnwritable = true
  }

  /** Handles items, and lets the leader's other tasks run between them. @param costOf the work for an item, in rows */
  async #inTurns<Item>(
    items: Iterable<Item>,
    costOf: (item: Item) => number,
    handle: (item: Item) => void,
  ): Promise<void> {
    let cost = 0
    for (const item of items) {
      handle(item)
      cost += costOf(item)
      if (cost < ROWS_PER_TURN) continue
      cost = 0
      await new Promise<void>(resolve => this.#options.clock.soon(resolve))
    }
  }
}

/** Estimates the work for a question. Older rows are coarser, so a week takes about ten times as long as an hour. */
function sizeOf(keyCount: number, lengthMs: number): number {
  return keyCount * Math.sqrt(lengthMs)
}

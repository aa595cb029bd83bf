/** Computes the answer of `/history` from recorded series. */
import type { Millis } from '@waiter/base'
import { estimateQuantileMs } from '@waiter/services'
import {
  type DeploymentMark,
  type HistoryAxis,
  type HistoryColumns,
  mapColumns,
  type UsageHistory,
} from '@waiter/status'
import { addRow, addSpan, emptyRow, type Row, type Span } from './row.ts'
import { type FoundSeries, keysOf, type Series, tokenKey } from './series.ts'

/** The figures of one step. */
interface Step {
  readonly row: Row
  instances: number
  instanceMs: number
}

const seconds = (ms: number): number => Math.round(ms) / 1_000
const perInstance = (sum: number, { measuredMs }: Row): number | null =>
  measuredMs === 0 ? null : Number((sum / measuredMs).toPrecision(3))
const latencyOf = ({ latencies, busyMs, answers }: Row, quantile: number): number | null =>
  estimateQuantileMs(latencies, quantile, busyMs / answers)

const COLUMNS: { readonly [Name in keyof HistoryColumns]: (step: Step) => number | null } = {
  requests: ({ row }) => row.requests,
  errors: ({ row }) => row.errors,
  refused: ({ row }) => row.refused,
  'client-errors': ({ row }) => row.clientErrors,
  waiting: ({ row }) => row.waitingPeak,
  'waiting-seconds': ({ row }) => seconds(row.waitingMs),
  'busy-seconds': ({ row }) => seconds(row.busyMs),
  'p50-ms': ({ row }) => latencyOf(row, 0.5),
  'p95-ms': ({ row }) => latencyOf(row, 0.95),
  'p99-ms': ({ row }) => latencyOf(row, 0.99),
  instances: ({ instances }) => instances,
  'instance-seconds': ({ instanceMs }) => seconds(instanceMs),
  'cold-starts': ({ row }) => row.coldStarts,
  'cold-start-seconds': ({ row }) => seconds(row.coldStartMs),
  mem: ({ row }) => perInstance(row.memMbMs, row),
  'mem-peak': ({ row }) => (row.measuredMs === 0 ? null : row.memPeakMb),
  cpus: ({ row }) => perInstance(row.cpuMs, row),
  'cpu-wait-seconds': ({ row }) => (row.measuredMs === 0 ? null : seconds(row.cpuWaitMs)),
  'measured-seconds': ({ row }) => seconds(row.measuredMs),
}

/** A series, with the time from which it belongs to the tokens or services that were asked for. */
export interface OwnSeries extends Series {
  readonly sinceMs: Millis
}

/** Picks the series with one of these keys, and drops the rows that date from before a token's deletion. */
export function* selectOwn(series: readonly FoundSeries[], keys: ReadonlySet<string>): Generator<OwnSeries> {
  const deletions = new Map<string, Millis>()
  for (const { label } of series)
    if (label.deletedMs !== undefined)
      for (const key of keysOf(label)) deletions.set(key, Math.max(label.deletedMs, deletions.get(key) ?? 0))
  for (const { label, readRows } of series) {
    const sinceMs = Math.min(...keysOf(label).flatMap(key => (keys.has(key) ? (deletions.get(key) ?? 0) : [])))
    // A row that contains the time of the deletion is dropped, too. Its spans are cut instead.
    const own = readRows().flatMap(row => (row.atMs >= sinceMs ? row : withSpansOnly(row, sinceMs)))
    if (own.length > 0) yield { label, rows: own, sinceMs }
  }
}

function withSpansOnly({ atMs, spans }: Row, sinceMs: Millis): Row[] {
  const row = emptyRow(atMs)
  for (const span of spans) if (span.toMs > sinceMs) addSpan(row, span)
  return row.spans.length === 0 ? [] : [row]
}

/** Adds up series on one time axis. */
export class Summary {
  readonly #axis: HistoryAxis
  readonly #steps: readonly Step[]
  readonly #spansByService = new Map<string | undefined, Span[]>()
  readonly #marks = new Map<Millis, DeploymentMark>()

  constructor(axis: HistoryAxis) {
    this.#axis = axis
    this.#steps = Array.from({ length: axis.steps }, () => ({ row: emptyRow(0), instances: 0, instanceMs: 0 }))
  }

  add({ label, rows, sinceMs }: OwnSeries, keys: ReadonlySet<string>): void {
    const spans = this.#spansByService.getOrInsertComputed(label.serviceId, () => [])
    for (const row of rows) {
      const step = this.#steps[this.#indexOf(row.atMs)]
      if (step !== undefined) addRow(step.row, row)
      for (const span of row.spans) append(spans, cut(span, sinceMs))
    }
    for (const [name, writtenMs] of label.tokens)
      if (writtenMs > 0 && keys.has(tokenKey(name)))
        this.#marks.set(writtenMs, {
          time: new Date(writtenMs).toISOString(),
          version: label.version ?? null,
          'service-id': label.serviceId ?? null,
        })
  }

  /** @param beginsMs the time at which the record begins; earlier steps are not known */
  finish(beginsMs: Millis): Pick<UsageHistory, 'columns' | 'totals' | 'deployments'> {
    const first = Math.max(0, this.#indexOf(beginsMs))
    this.#addInstances([...this.#spansByService.values()].flatMap(withoutOverlaps))
    const total: Step = { row: emptyRow(0), instances: 0, instanceMs: 0 }
    for (const { row, instances, instanceMs } of this.#steps.slice(first)) {
      addRow(total.row, row)
      total.instances = Math.max(total.instances, instances)
      total.instanceMs += instanceMs
    }
    return {
      columns: mapColumns(name => this.#steps.map((step, at) => (at < first ? null : COLUMNS[name](step)))),
      totals: mapColumns(name => COLUMNS[name](total)),
      deployments: [...this.#marks.values()],
    }
  }

  /** Walks through the times at which the number of instances changes. */
  #addInstances(spans: readonly Span[]): void {
    const { startMs, stepMs, steps } = this.#axis
    const changes = spans
      .flatMap(({ fromMs, toMs, peak, instanceMs }) => {
        const mean = instanceMs / (toMs - fromMs)
        return [
          { atMs: fromMs, peak, mean },
          { atMs: toMs, peak: -peak, mean: -mean },
        ]
      })
      .sort((a, b) => a.atMs - b.atMs)
    let [fromMs, peak, mean] = [startMs, 0, 0]
    for (const change of changes) {
      const toMs = Math.min(change.atMs, startMs + steps * stepMs)
      while (fromMs < toMs) {
        const at = this.#indexOf(fromMs)
        const endMs = Math.min(toMs, startMs + (at + 1) * stepMs)
        const step = this.#steps[at]!
        step.instances = Math.max(step.instances, peak)
        if (peak > 0) step.instanceMs += mean * (endMs - fromMs)
        fromMs = endMs
      }
      peak += change.peak
      mean += change.mean
    }
  }

  #indexOf(timeMs: Millis): number {
    return Math.floor((timeMs - this.#axis.startMs) / this.#axis.stepMs)
  }
}

/** Cuts the spans of one service so that no time is in two of them. Two leaders may have recorded the same time. */
function withoutOverlaps(spans: readonly Span[]): Span[] {
  const result: Span[] = []
  for (const span of spans.toSorted((a, b) => a.toMs - b.toMs)) append(result, cut(span, result.at(-1)?.toMs ?? 0))
  return result
}

/** Appends a span unless it is empty, and joins it to the last one if it continues that. */
function append(spans: Span[], span: Span): void {
  if (span.fromMs === span.toMs) return
  const last = spans.at(-1)
  if (last?.toMs === span.fromMs && last.peak === span.peak && isLevel(last) && isLevel(span))
    spans[spans.length - 1] = { ...last, toMs: span.toMs, instanceMs: last.instanceMs + span.instanceMs }
  else spans.push(span)
}

function isLevel({ fromMs, toMs, peak, instanceMs }: Span): boolean {
  return instanceMs === peak * (toMs - fromMs)
}

/** Returns the part of a span from `sinceMs` on. */
function cut(span: Span, sinceMs: Millis): Span {
  if (span.fromMs >= sinceMs) return span
  const fromMs = Math.min(sinceMs, span.toMs)
  return { ...span, fromMs, instanceMs: (span.instanceMs * (span.toMs - fromMs)) / (span.toMs - span.fromMs) }
}

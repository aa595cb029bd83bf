import type { Millis } from '@waiter/base'
import { ByteReader, type ByteWriter } from './bytes.ts'

/** The length of the shortest row. Every row begins at a multiple of it. */
export const INTERVAL_MS = 10_000
/** Rows that are longer than this keep no arrivals for each second. */
const ARRIVALS_MS_MAX = 60_000
/** Beyond this number of spans in a row, further ones are joined to the last. */
const SPANS_MAX = 16

/** A period with instances. A span may begin long before its row, because a quiet service has no rows. */
export interface Span {
  readonly fromMs: Millis
  toMs: Millis
  /** The number of instances, or the highest number if the span was joined from several. */
  peak: number
  instanceMs: number
}

// The three lists are part of the stored format, in this order.
const SUMS = [
  'requests',
  'errors',
  'refused',
  'clientErrors',
  'answers',
  'busyMs',
  'waitingMs',
  'coldStarts',
  'coldStartMs',
  'measuredMs',
  'cpuMs',
  'memMbMs',
] as const
const PEAKS = ['waitingPeak', 'memPeakMb'] as const
const LATEST = ['outstanding', 'waiting', 'startMs'] as const
const FIGURES = [...SUMS, ...PEAKS, ...LATEST]
/** `cpuWaitMs` is stored in the mask, above the bits of the figures, because releases up to 0.3.0 ignore those bits. */
const MASK_END = 2 ** FIGURES.length
const CPU_WAIT_MS_MAX = Math.floor(Number.MAX_SAFE_INTEGER / MASK_END)

/** The figures of one service for one step of time. Rows can be added, so it does not matter who has counted what. */
export interface Row extends Record<(typeof SUMS | typeof PEAKS)[number] | 'cpuWaitMs', number> {
  /** The wall-clock time at which the step begins. */
  readonly atMs: Millis
  /** All requests that ended. Unlike `requests`, it includes tunnels and requests whose client has left. */
  answers: number
  /** The load at the end of the step. */
  outstanding: number
  waiting: number
  /** How long the latest start of an instance took, or 0 if that is not known. */
  startMs: number
  /** The answers by `latencyBucket`. */
  readonly latencies: number[]
  /** The arrivals in each second of the step. */
  readonly arrivals: number[]
  readonly spans: Span[]
}

export function emptyRow(atMs: Millis): Row {
  return {
    atMs,
    requests: 0,
    errors: 0,
    refused: 0,
    clientErrors: 0,
    answers: 0,
    busyMs: 0,
    waitingMs: 0,
    coldStarts: 0,
    coldStartMs: 0,
    measuredMs: 0,
    cpuMs: 0,
    cpuWaitMs: 0,
    memMbMs: 0,
    waitingPeak: 0,
    memPeakMb: 0,
    outstanding: 0,
    waiting: 0,
    startMs: 0,
    latencies: [],
    arrivals: [],
    spans: [],
  }
}

/** Adds the figures and latencies of a later row, or of another service. */
export function addRow(row: Row, other: Row): void {
  for (const name of SUMS) row[name] += other[name]
  row.cpuWaitMs += other.cpuWaitMs
  for (const name of PEAKS) row[name] = Math.max(row[name], other[name])
  for (const name of LATEST) row[name] = other[name]
  addCounts(row.latencies, other.latencies, 0)
}

/** Adds everything of a later row of the same service, which lies within this row's step. */
export function absorbRow(row: Row, other: Row): void {
  addRow(row, other)
  const shiftMs = other.atMs - row.atMs
  if (shiftMs < ARRIVALS_MS_MAX) addCounts(row.arrivals, other.arrivals, shiftMs / 1_000)
  for (const span of other.spans) addSpan(row, span)
}

export function addSpan(row: Row, span: Readonly<Span>): void {
  if (span.peak === 0 || span.toMs <= span.fromMs) return
  const last = row.spans.at(-1)
  const continues = last?.toMs === span.fromMs && last.peak === span.peak
  if (last === undefined || (!continues && row.spans.length < SPANS_MAX)) row.spans.push({ ...span })
  else {
    last.toMs = Math.max(last.toMs, span.toMs)
    last.peak = Math.max(last.peak, span.peak)
    last.instanceMs += span.instanceMs
  }
}

export function writeRow(row: Row, out: ByteWriter): void {
  out.number(row.atMs / INTERVAL_MS)
  // A mask says which figures follow, because most of them are 0.
  const mask = FIGURES.reduce((bits, name, bit) => (row[name] > 0 ? bits | (1 << bit) : bits), 0)
  out.number(mask + MASK_END * Math.min(CPU_WAIT_MS_MAX, Math.round(row.cpuWaitMs)))
  for (const name of FIGURES) if (row[name] > 0) out.number(row[name])
  out.counts(row.latencies)
  out.counts(row.arrivals)
  out.number(row.spans.length)
  for (const { fromMs, toMs, peak, instanceMs } of row.spans) {
    out.signed(fromMs - row.atMs)
    out.number(toMs - fromMs)
    out.number(peak)
    out.number(peak * (toMs - fromMs) - instanceMs)
  }
}

export function readRows(bytes: Uint8Array): Row[] {
  const rows: Row[] = []
  for (const input = new ByteReader(bytes); !input.isAtEnd;) {
    const row = emptyRow(input.number() * INTERVAL_MS)
    const mask = input.number()
    row.cpuWaitMs = Math.floor(mask / MASK_END)
    for (let bit = 0; bit < FIGURES.length; bit++) if (mask & (1 << bit)) row[FIGURES[bit]!] = input.number()
    input.addCounts(row.latencies)
    input.addCounts(row.arrivals)
    for (let left = input.number(); left > 0; left--) {
      const fromMs = row.atMs + input.signed()
      const [lengthMs, peak, missingMs] = [input.number(), input.number(), input.number()]
      row.spans.push({ fromMs, toMs: fromMs + lengthMs, peak, instanceMs: peak * lengthMs - missingMs })
    }
    rows.push(row)
  }
  return rows
}

/** Joins neighbouring rows that lie in the same step. */
export function coarsen(rows: Iterable<Row>, stepMs: number): Row[] {
  const joined: Row[] = []
  for (const row of rows) {
    const atMs = floorTo(row.atMs, stepMs)
    if (joined.at(-1)?.atMs !== atMs) joined.push(emptyRow(atMs))
    absorbRow(joined.at(-1)!, row)
  }
  if (stepMs > ARRIVALS_MS_MAX) for (const row of joined) row.arrivals.length = 0
  return joined
}

export function floorTo(timeMs: Millis, stepMs: number): Millis {
  return Math.floor(timeMs / stepMs) * stepMs
}

export function addCount(counts: number[], at: number, count: number): void {
  while (counts.length <= at) counts.push(0)
  counts[at]! += count
}

function addCounts(sums: number[], counts: readonly number[], shift: number): void {
  for (let at = 0; at < counts.length; at++) if (counts[at]! > 0) addCount(sums, at + shift, counts[at]!)
}

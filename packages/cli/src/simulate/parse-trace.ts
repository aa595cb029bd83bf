import { attempt, createPrng } from '@waiter/base'
import { drawLogNormal, type Workload, WorkloadBuilder } from '@waiter/scaling/simulator'
import { forEachRow, type Row, readRows } from './csv.ts'
import { type Corrections, describeAssumedDuration, describeWholeSeconds, NO_COLUMN, ROLES } from './guesses.ts'
import { describeColumns, describeCounts } from './table-guesses.ts'
import { type Columns, durationIn, findColumns, serviceIn, timeIn } from './trace-columns.ts'

export const DEFAULT_DURATION_SECONDS = 0.5
/**
 * The sigma of the log-normal distribution from which request durations are drawn if only their mean is known. With
 * this value, 90 % of requests take 0.4 to 2 times the mean.
 */
export const DURATION_SPREAD = 0.5
/** Limits a trace's length. A longer one probably has the wrong time unit, and would take minutes to simulate. */
export const TRACE_DAYS_MAX = 400
/** The last line on which the header may appear. Titles and notes may precede it. */
const HEADER_LINE_MAX = 20
/**
 * The shortest accepted interval between the rows of a trace. A shorter one probably means that the times are
 * spreadsheet dates, whose unit is a day.
 */
const INTERVAL_SECONDS_MIN = 0.05
const SECONDS_PER_MINUTE = 60
const SECONDS_PER_DAY = 86_400

export interface TraceOptions extends Corrections {
  readonly seed: number
  /** The mean duration to assume for requests whose duration is not in the trace. */
  readonly durationSeconds?: number | undefined
  /** Mean durations by service, from `parseDurations`. */
  readonly durations?: ReadonlyMap<string, number> | undefined
  readonly durationSecondsMax?: number | undefined
  /**
   * The factor by which time is stretched in a trace that gives a request rate per interval. With 2, each interval
   * lasts twice as long.
   */
  readonly stretch?: number | undefined
}

export interface Trace {
  readonly workload: Workload
  /** The assumptions made where the trace lacks information, as sentences for the user. */
  readonly assumptions: readonly string[]
}

/**
 * Parses a trace that has one row per request, per interval or per service.
 * @throws {Error} that names the invalid line
 */
export function parseTrace(text: string, options: TraceOptions): Trace {
  const { columns, line } = findHeader(text, options)
  const reader = new TraceReader(columns, options)
  const rows = rowsAfter(text, line, columns.width)
  if (columns.unknown.length > 0) reader.assumptions.add(`These columns are ignored: ${columns.unknown.join(', ')}.`)
  if (line === 0)
    reader.assumptions.add('The file has no header. It is read as a LIMBO profile: second, requests per second.')
  if ((columns.start ?? columns.end) === undefined) reader.readServices(rows)
  else if ((columns.count ?? columns.rate) === undefined) reader.readRequests(rows)
  else reader.readIntervals(rows)
  const [first] = readRows(text, { lastLine: line + HEADER_LINE_MAX }).filter(row => row.line > line)
  return completeTrace(reader.builder, [...reader.assumptions, ...describeColumns(columns, first, options)])
}

/** @throws {Error} if the trace is empty or too long */
export function completeTrace(builder: WorkloadBuilder, assumptions: readonly string[]): Trace {
  const workload = builder.build()
  if (workload.requests === 0) throw new Error('it has no requests')
  if (workload.seconds > TRACE_DAYS_MAX * SECONDS_PER_DAY)
    throw new Error(
      `it spans more than ${TRACE_DAYS_MAX} days; if times are not in seconds, name the unit, as in start_ms or --time-unit ms`,
    )
  return { workload, assumptions }
}

/** Reads a table with the mean duration of each service. */
export function parseDurations(
  text: string,
  { durationUnit }: Corrections,
): { readonly durations: ReadonlyMap<string, number>; readonly assumptions: readonly string[] } {
  const [header, ...rows] = readRows(text)
  const columns = findColumns(header?.cells ?? [], { durationUnit })
  const { duration, service, app } = columns
  if (duration === undefined || (service ?? app) === undefined)
    throw new Error('its first line must name the columns: service,duration')
  return {
    durations: new Map(rows.map(row => [serviceIn(row, columns), durationIn(row, duration)])),
    assumptions: describeColumns(columns, undefined, { durationUnit }),
  }
}

export function hasHeader(text: string): boolean {
  return attempt(() => findHeader(text, {}).line > 0) ?? false
}

function findHeader(text: string, corrections: Corrections): { readonly columns: Columns; readonly line: number } {
  const { column: given = {} } = corrections
  let previous: Row | undefined
  for (const row of readRows(text, { lastLine: HEADER_LINE_MAX })) {
    const columns = findColumns(row.cells, corrections)
    const hasMinutes = columns.minutes.length > 1 && (columns.service ?? columns.app ?? columns.duration) !== undefined
    if (hasMinutes || (columns.start ?? columns.end) !== undefined) {
      const missing = ROLES.find(role => (given[role] ?? NO_COLUMN) !== NO_COLUMN && columns[role] === undefined)
      if (missing === undefined) return { columns, line: row.line }
      throw new Error(`it has no column "${given[missing]}". Its columns are: ${row.cells.join(', ')}`)
    }
    // Detect a LIMBO load profile, which has no header and whose times are the midpoints of seconds (0.5, 1.5, …).
    if (previous?.line === 1 && previous.tryNumber(0) === 0.5 && row.tryNumber(0) === 1.5)
      return { columns: findColumns(['second', 'rate'], { timeUnit: corrections.timeUnit }), line: 0 }
    previous = row
  }
  throw new Error(
    'its first line must name the columns: start,duration for requests, or time,count or time,rate for intervals. ' +
      'For other names, use --column start=NAME. An access log must be common, combined or JSON',
  )
}

type EachRow = (visit: (row: Row) => void) => void

function rowsAfter(text: string, line: number, width: number): EachRow {
  const checkWidth = (row: Row): Row => {
    if (row.cells.length > width) throw row.error(width, `only ${width} columns`)
    return row
  }
  return visit => forEachRow(text, row => visit(checkWidth(row)), { firstLine: line + 1 })
}

class TraceReader {
  readonly builder = new WorkloadBuilder()
  readonly assumptions = new Set<string>()
  readonly #columns: Columns
  readonly #options: TraceOptions
  readonly #prng

  constructor(columns: Columns, options: TraceOptions) {
    this.#columns = columns
    this.#options = options
    this.#prng = createPrng(options.seed)
  }

  readRequests(eachRow: EachRow): void {
    const { start, end } = this.#columns
    const { withinSecond } = this.#options
    let areWhole = true
    eachRow(row => {
      const duration = this.#durationOfRequest(row)
      const time = timeIn(row, (start ?? end)!)
      areWhole &&= Number.isInteger(time)
      const offset = withinSecond === 'random' && Number.isInteger(time) ? this.#prng.next() : 0
      this.builder.add(serviceIn(row, this.#columns), (start === undefined ? time - duration : time) + offset, duration)
    })
    if (areWhole && withinSecond === undefined) this.assumptions.add(describeWholeSeconds('together'))
  }

  readIntervals(eachRow: EachRow): void {
    const rows: Row[] = []
    eachRow(row => rows.push(row))
    const { start, end, count, rate } = this.#columns
    const { stretch = 1 } = this.#options
    const times = rows.map(row => timeIn(row, (start ?? end)!) * stretch)
    const seconds = findInterval(times)
    this.#assumeRandomArrivals(seconds)
    if (count !== undefined && this.#options.column?.count === undefined)
      for (const note of describeCounts(count, rows, seconds)) this.assumptions.add(note)
    for (const [index, row] of rows.entries()) {
      const amount = count === undefined ? row.amount(rate!.index) : row.count(count.index)
      if (amount === 0) continue
      const add = count === undefined ? 'addRate' : 'addCount'
      this.builder[add](
        serviceIn(row, this.#columns),
        times[index]!,
        seconds,
        amount,
        this.#drawDurations(row),
        this.#prng,
      )
    }
  }

  readServices(eachRow: EachRow): void {
    this.#assumeRandomArrivals(SECONDS_PER_MINUTE)
    eachRow(row => {
      const draw = this.#drawDurations(row)
      for (const [minute, column] of this.#columns.minutes.entries())
        this.builder.addCount(
          `${row.line}`,
          minute * SECONDS_PER_MINUTE,
          SECONDS_PER_MINUTE,
          row.count(column),
          draw,
          this.#prng,
        )
    })
  }

  #assumeRandomArrivals(seconds: number): void {
    this.assumptions.add(`Requests arrive at random times within intervals of ${seconds} s.`)
  }

  #durationOfRequest(row: Row): number {
    const { start, end, duration, contextTokens, generatedTokens } = this.#columns
    if (duration !== undefined) return durationIn(row, duration)
    if (start !== undefined && end !== undefined) {
      const seconds = timeIn(row, end) - timeIn(row, start)
      if (seconds < 0) throw row.error(end.index, 'an end that is not before the start')
      return seconds
    }
    if (contextTokens === undefined || generatedTokens === undefined) return this.#drawDurations(row)()
    this.assumptions.add('A request takes 0.1 s, plus 0.1 ms per context token and 30 ms per generated token.')
    return 0.1 + 0.0001 * row.amount(contextTokens.index) + 0.03 * row.amount(generatedTokens.index)
  }

  #drawDurations(row: Row): () => number {
    const { duration } = this.#columns
    const {
      durations,
      durationSeconds = DEFAULT_DURATION_SECONDS,
      durationSecondsMax = Number.POSITIVE_INFINITY,
    } = this.#options
    const mean = duration === undefined ? durations?.get(serviceIn(row, this.#columns)) : durationIn(row, duration)
    if (mean === undefined) this.assumptions.add(describeAssumedDuration(durationSeconds))
    return () => Math.min(durationSecondsMax, drawLogNormal(this.#prng, mean ?? durationSeconds, DURATION_SPREAD))
  }
}

/** Returns the most common gap between consecutive times, or the shortest in a tie. Empty intervals may be missing. */
function findInterval(times: readonly number[]): number {
  const sorted = Float64Array.from(times).sort()
  const counts = new Map<number, number>()
  for (let index = 1; index < sorted.length; index++) {
    const step = Number((sorted[index]! - sorted[index - 1]!).toFixed(3))
    if (step > 0) counts.set(step, (counts.get(step) ?? 0) + 1)
  }
  const [best] = [...counts].sort(([a, countA], [b, countB]) => countB - countA || a - b)
  if (best === undefined) throw new Error('it needs at least two different times, which give the length of an interval')
  if (best[0] < INTERVAL_SECONDS_MIN)
    throw new Error(`its times are only ${best[0]} s apart; write them as seconds or as 2026-03-01T09:30:00Z`)
  return best[0]
}

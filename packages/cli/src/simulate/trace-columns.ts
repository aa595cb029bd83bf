import type { Row } from './csv.ts'

/**
 * The accepted header names of each column, in order of preference. Case, punctuation and a unit suffix are ignored.
 */
const NAMES = {
  start:
    'start starttime starttimestamp startedat requeststart arrival arrivaltime timestamp time datetime date ts t second minute hour',
  end: 'end endtime endtimestamp endedat',
  duration: 'duration requestduration servicetime runtime latency avg average',
  count: 'count requests requestcount arrivals invocations value',
  rate: 'rate rps requestspersecond',
  service: 'service token func function hashfunction',
  app: 'app hashapp',
  contextTokens: 'contexttokens',
  generatedTokens: 'generatedtokens',
} as const

const UNITS: readonly (readonly [RegExp, number])[] = [
  [/^(?:s|secs?|seconds?)$/, 1],
  // The traces of Azure Functions and FaaSRail give their averages in milliseconds.
  [/^(?:ms|millis|milliseconds|avg|average)$/, 1e-3],
  [/^(?:us|micros|microseconds)$/, 1e-6],
  [/^(?:ns|nanos|nanoseconds)$/, 1e-9],
  [/^(?:mins?|minutes?)$/, 60],
  [/^(?:h|hours?)$/, 3_600],
]
/**
 * The largest Unix timestamp that is read as seconds. It falls in the year 5138, so a larger number must be in a
 * smaller unit, such as milliseconds.
 */
const EPOCH_SECONDS_MAX = 1e11

export interface Column {
  readonly index: number
  /** The column's unit in seconds, if its name includes one. */
  readonly unit: number | undefined
}

export type Columns = { readonly [Role in keyof typeof NAMES]?: Column } & {
  /**
   * The indexes of the columns that hold the request counts of consecutive minutes. Used for traces with one row per
   * service.
   */
  readonly minutes: readonly number[]
  /** The names of the unrecognized columns. */
  readonly unknown: readonly string[]
  readonly width: number
}

export function findColumns(header: readonly string[]): Columns {
  const names = header.map(name =>
    name
      .toLowerCase()
      .replace(/[µμ]/, 'u')
      .replace(/[^a-z0-9]/g, ''),
  )
  const found = Object.entries(NAMES).map(([role, known]) => [role, findColumn(names, known.split(' '))] as const)
  const minutes = header.flatMap((name, index) => (/^(?:minute[ _-]?)?\d+(?:-\d+)?$/i.test(name) ? [index] : []))
  const used = new Set([...minutes, ...found.map(([, column]) => column?.index)])
  const unknown = header.filter((name, index) => name !== '' && !used.has(index))
  return { ...Object.fromEntries(found), minutes, unknown, width: header.length }
}

function findColumn(names: readonly string[], known: readonly string[]): Column | undefined {
  for (const wanted of known)
    for (const [index, name] of names.entries()) {
      if (!name.startsWith(wanted)) continue
      const unit = unitOf(name.slice(wanted.length))
      if (name === wanted || unit !== undefined) return { index, unit: unitOf(name) ?? unit }
    }
  return undefined
}

function unitOf(word: string): number | undefined {
  return UNITS.find(([pattern]) => pattern.test(word))?.[1]
}

export function durationIn(row: Row, { index, unit = 1 }: Column): number {
  return row.amount(index) * unit
}

/** Parses a date or a number into seconds. The unit of a Unix timestamp is inferred from its magnitude. */
export function timeIn(row: Row, { index, unit }: Column): number {
  const number = row.tryNumber(index)
  let seconds = Number.isNaN(number) ? row.tryDate(index) : number * (unit ?? 1)
  if (!Number.isFinite(seconds)) throw row.error(index, 'seconds, or a time such as 2026-03-01T09:30:00Z')
  while (unit === undefined && seconds > EPOCH_SECONDS_MAX) seconds /= 1_000
  return seconds
}

export function serviceIn({ cells }: Row, { app, service }: Columns): string {
  return `${app === undefined ? '' : cells[app.index]}/${service === undefined ? '' : cells[service.index]}`.normalize()
}

import { attempt, printable, printableLine } from '@waiter/base'
import type { Io, Style } from '../io.ts'

/** The numeric levels of Waiter's log. */
export const LOG_LEVELS = { debug: 20, info: 30, warn: 40, error: 50 } as const
export type LogLevel = keyof typeof LOG_LEVELS

/** One line of Waiter's own log. */
export interface LogRecord {
  readonly timeMs: number
  readonly level: number
  readonly fields: Readonly<Record<string, unknown>>
}

/** Fields that every log line has. The others are specific to the event. */
const COMMON = ['level', 'time', 'pid', 'hostname', 'name', 'msg']
const STYLES: Readonly<Partial<Record<LogLevel, Style>>> = { warn: 'yellow', error: 'red', debug: 'dim' }

/** Parses a line of Waiter's own log. Returns undefined for a line in any other format. */
export function readLogLine(line: string): LogRecord | undefined {
  if (!line.startsWith('{"level":')) return undefined
  const fields = attempt((): LogRecord['fields'] => JSON.parse(line)) ?? {}
  const { level, time } = fields
  return typeof level === 'number' && typeof time === 'number' ? { level, timeMs: time, fields } : undefined
}

/**
 * Formats a log record with local time: `2030-01-02 03:04:05.678 warn  node-1-control  a router was lost  routerId=x`.
 */
export function renderLogRecord({ timeMs, level, fields }: LogRecord, { style }: Pick<Io, 'style'>): string {
  const name = nameOfLevel(level)
  const mark = STYLES[name] === undefined ? name : style(STYLES[name], name)
  const { err, ...others } = Object.fromEntries(Object.entries(fields).filter(([key]) => !COMMON.includes(key)))
  const details = Object.entries(others).map(([key, value]) => `${printableLine(key)}=${renderValue(value)}`)
  const words = [textOf(fields['name']), textOf(fields['msg']), ...details].filter(word => word !== '')
  const head = `${renderTime(timeMs)} ${mark}${' '.repeat(Math.max(0, 5 - name.length))}`
  return `${[head, ...words].join('  ')}${renderError(err)}`
}

function nameOfLevel(level: number): LogLevel {
  const names = Object.keys(LOG_LEVELS) as LogLevel[]
  return names.findLast(name => LOG_LEVELS[name] <= level) ?? 'debug'
}

function renderTime(timeMs: number): string {
  const date = new Date(timeMs)
  const local = new Date(timeMs - date.getTimezoneOffset() * 60_000)
  return local.toISOString().replace('T', ' ').replace('Z', '')
}

function renderValue(value: unknown): string {
  return typeof value === 'string' && /^[^\s"=]+$/.test(value) ? printableLine(value) : printable(JSON.stringify(value))
}

/** Formats an error's stack trace, to appear below the log line. */
function renderError(error: unknown): string {
  if (typeof error !== 'object' || error === null) return error === undefined ? '' : `\n    ${renderValue(error)}`
  const { stack, message } = error as { stack?: unknown; message?: unknown }
  const text = [stack, message].find(one => typeof one === 'string' && one !== '') ?? JSON.stringify(error)
  return `\n${printable(String(text)).replaceAll(/^/gm, '    ')}`
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? printableLine(value) : ''
}

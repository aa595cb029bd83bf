/** Splits a line of an access log into named fields. */
import { attempt } from '@waiter/base'
import { parseIsoTime } from '../csv.ts'

export type Fields = Readonly<Record<string, unknown>>

export interface LogLine {
  readonly format: 'text' | 'json' | 'waiter'
  readonly fields: Fields
}

/** The part that all text formats share: `PREFIX [TIME] "REQUEST" STATUS SIZE`, and the rest of the line. */
const TEXT_LINE = /^(.{0,500}?) \[(\d[^\]]{18,34})\] +"(?:[^"\\]|\\.)*" +(?:\d{3}|-)(?: +(?:\d+|-)(?=\s|$)|$)(.*)$/s
/** The prefix of `vhost_combined`: a host with an optional port, and then the client, its identity and its user. */
const VHOST_PREFIX = /^([\w.-]+)(?::\d+)? [^\s-]\S* - \S+$/
/** A field with an optional `name=`. nginx separates the values of several upstreams with `, ` or ` : `. */
const EXTRA_FIELD = /(?:(\w+)=)?(?:"((?:[^"\\]|\\.)*)"|(\S+(?:(?:(?<=,) | : )\S+)*))/g
/** The fields that ingress-nginx writes after the size. Its older releases lack the second pair of brackets. */
const INGRESS_TAIL = /" \d+ (\d+\.\d+) \[([^\]]*)\](?: \[[^\]]*\])?( .*)?$/
const INGRESS_UPSTREAM_TIME_AT = 2
const LOG_TIME = /^(\d\d)\/([A-Z][a-z]{2})\/(\d{4}):(\d\d:\d\d:\d\d)(\.\d+)?( [+-]\d{4})?$/
const MONTHS = 'Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec'.split(' ')
/** A JSON line describes a request if one of its keys matches. Other lines are messages of the server. */
const REQUEST_KEY = /status|request|method|uri|path|duration/i
/** A longer line is not a request. The limit bounds the work of the patterns. */
const LINE_CHARS_MAX = 65_536

/** Returns undefined if the line has none of the known formats. */
export function parseLogLine(line: string): LogLine | undefined {
  if (line.length > LINE_CHARS_MAX) return undefined
  const text = line.trim()
  return text.startsWith('{') ? parseJsonLine(text) : parseTextLine(text)
}

function parseJsonLine(line: string): LogLine | undefined {
  const fields = attempt((): Fields => JSON.parse(line))
  if (fields === undefined) return undefined
  // Docker's log files wrap each line of a container.
  if (typeof fields['log'] === 'string' && 'stream' in fields) return parseLogLine(fields['log'])
  if (
    'handle-request-latency-ns' in fields ||
    'request-type' in fields ||
    ('cid' in fields && 'request-time' in fields)
  )
    return { format: 'waiter', fields }
  return Object.keys(fields).some(key => REQUEST_KEY.test(key)) ? { format: 'json', fields } : undefined
}

/** Fields without a name are called `extra1`, `extra2` and so on, from the first one after the size. */
function parseTextLine(line: string): LogLine | undefined {
  const [, prefix = '', time, rest = ''] = TEXT_LINE.exec(line) ?? []
  if (time === undefined) return undefined
  const fields: Record<string, unknown> = { time }
  const [, requestTime, upstream, upstreams = ''] = INGRESS_TAIL.exec(rest) ?? []
  if (requestTime !== undefined) {
    fields['request_time'] = requestTime
    fields['proxy_upstream_name'] = upstream
    fields['upstream_response_time'] = [...upstreams.matchAll(EXTRA_FIELD)][INGRESS_UPSTREAM_TIME_AT]?.[0]
    return { format: 'text', fields }
  }
  const vhost = VHOST_PREFIX.exec(prefix)?.[1]
  if (vhost !== undefined) fields['vhost'] = vhost.toLowerCase()
  let place = 0
  for (const [, name, quoted, bare] of rest.matchAll(EXTRA_FIELD)) {
    place += 1
    fields[name === undefined || name === 'time' ? `extra${place}` : name] = quoted ?? bare
  }
  return { format: 'text', fields }
}

/** Parses `01/Mar/2026:09:30:00 +0100` or ISO 8601 into seconds since 1970. Returns NaN for other text. */
export function parseLogTime(text: string): number {
  const [, day, month = '', year, time, fraction = '', zone = ''] = LOG_TIME.exec(text) ?? []
  if (day === undefined) return parseIsoTime(text)
  return parseIsoTime(`${year}-${String(MONTHS.indexOf(month) + 1).padStart(2, '0')}-${day}T${time}${fraction}${zone}`)
}

/** Parses a number of 0 or more, or adds up nginx's times of several upstreams. Returns NaN for `-` and other text. */
export function parseAmount(value: unknown): number {
  if (typeof value === 'number') return value >= 0 && Number.isFinite(value) ? value : Number.NaN
  const parts = typeof value === 'string' ? value.split(/, | : /).filter(part => part !== '-') : []
  const isValid = parts.length > 0 && parts.every(part => /^\d{1,20}(?:\.\d+)?$/.test(part))
  return isValid ? parts.reduce((sum, part) => sum + Number(part), 0) : Number.NaN
}

import type { RenamedHost } from '../contract/exchange.ts'
import { HeaderField } from '../h2/index.ts'

/** The fields in which a request names the host that it was sent to. */
const NAMES = ['host', ':authority', 'origin', 'referer', 'forwarded', 'x-forwarded-host']
const LINES = new RegExp(`(?<=\\r\\n(?:${NAMES.join('|')}):)[^\\r]*`, 'gi')

/** Renames the host in a rendered HTTP/1.1 request head. */
export function renameInHead(text: string, renamed: RenamedHost | undefined): string {
  return renamed === undefined ? text : text.replace(LINES, value => rename(value, renamed))
}

export function renameInFields(fields: HeaderField[], renamed: RenamedHost | undefined): HeaderField[] {
  if (renamed === undefined) return fields
  return fields.map(one => (NAMES.includes(one.name) ? new HeaderField(one.name, rename(one.value, renamed)) : one))
}

function rename(value: string, { from, to }: RenamedHost): string {
  const at = value.toLowerCase().indexOf(from)
  return at < 0 ? value : value.slice(0, at) + to + value.slice(at + from.length)
}

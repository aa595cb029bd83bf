import { ready, toAsciiJson, wireToAsciiJson } from './line-writer.ts'

export function key(name: string): Uint8Array {
  return ready(`,${toAsciiJson(name)}:`)
}

/** Slow, and only for those who asked for it. */
export function redact(line: string, names: ReadonlySet<string>): Buffer {
  const kept = Object.entries(JSON.parse(line) as Record<string, unknown>).filter(([name]) => !names.has(name))
  const fields = kept.map(
    ([name, value]) => `${toAsciiJson(name)}:${typeof value === 'string' ? toAsciiJson(value) : value}`,
  )
  return Buffer.from(`{${fields.join(',')}}\n`, 'latin1')
}

/** A field of ours; nothing when there is no value. */
export function field(name: string, value: string | undefined): string {
  return value === undefined ? '' : `,${toAsciiJson(name)}:${toAsciiJson(value)}`
}

/** A field that came from the wire; bounded like all of them. */
export function wireField(name: string, value: string | undefined): string {
  return value === undefined ? '' : `,${toAsciiJson(name)}:${wireToAsciiJson(value)}`
}

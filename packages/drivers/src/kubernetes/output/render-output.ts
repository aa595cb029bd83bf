import type { ServiceId } from '@waiter/base'
import type { LastOutput } from './last-output.ts'

/** The limit on the output in the status of an object. */
export const STATUS_OUTPUT_BYTES_MAX: number = 16 * 1024
/** One pod that says much must not hide the others. */
const POD_BYTES_MAX = STATUS_OUTPUT_BYTES_MAX / 2
const LINE_FEED = 0x0a

/** Joins the kept output of the services' newest ended instances, oldest first. It is empty if none is kept. */
export function renderOutput(kept: Pick<LastOutput, 'list' | 'find'>, serviceIds: readonly ServiceId[]): string {
  let text = ''
  for (const source of kept.list(serviceIds).toReversed()) {
    const name = source.instanceId.slice(source.serviceId.length + 1)
    const head = `==> ${name}, ended ${new Date(source.endedAtMs ?? 0).toISOString()} <==\n`
    const part = `${head}${lastLines(kept.find(source)?.bytes ?? Buffer.alloc(0)).trimEnd()}\n`
    if (text !== '' && Buffer.byteLength(part + text) > STATUS_OUTPUT_BYTES_MAX) break
    text = part + text
  }
  return text
}

export function renderStepOutput(version: string, bytes: Buffer): string {
  return `==> the release step of version ${version} <==\n${lastLines(bytes).trimEnd()}\n`
}

/** Returns the whole lines that fit, or else the end of the last line. */
function lastLines(raw: Buffer): string {
  // Invalid bytes grow when they are replaced, so they are replaced before the cut.
  const bytes = Buffer.from(raw.subarray(-2 * POD_BYTES_MAX).toString())
  const excess = bytes.length - POD_BYTES_MAX
  if (excess <= 0) return bytes.toString()
  const lineStart = bytes.indexOf(LINE_FEED, excess - 1) + 1
  return bytes.toString('utf8', lineStart === 0 || lineStart === bytes.length ? excess : lineStart)
}

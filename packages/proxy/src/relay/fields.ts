import type { ForwardTarget } from '../contract/exchange.ts'
import type { CompiledPolicy } from '../h1/compiled-policy.ts'
import { FieldCode } from '../h1/field-table.ts'
import { trimBlanks } from '../h1/field-values.ts'
import { FieldKind, Indexing } from '../h2/field-name.ts'
import { HeaderField } from '../h2/index.ts'

/** The size limit of the cache of parsed lines. */
const LINES_MAX = 1024
/** Longer lines rarely repeat, so they are not cached. */
const LINE_LENGTH_MAX = 256
const STATUS_MAX = 999

/** The size limit of the cache of parsed blocks of extra header lines. Each service has a few such blocks. */
const COMMON_LINES_MAX = 512

interface CommonLines {
  readonly text: string
  readonly fields: readonly HeaderField[]
}

const lines = new Map<string, HeaderField>()
const commonLines = new Map<string, CommonLines>()
/**
 * A small cache in front of the map of parsed header blocks: the most recently used block for each text length, modulo
 * the array size. Comparing a text with one candidate is cheaper than hashing it for a map lookup.
 */
const recentLines = new Array<CommonLines | undefined>(251).fill(undefined)
const statuses: (HeaderField | undefined)[] = new Array<HeaderField | undefined>(STATUS_MAX + 1).fill(undefined)

/**
 * Returns the field for a header line without its CRLF. Most lines repeat across responses, and a cached field need not
 * be validated again.
 */
export function fieldOfLine(line: string, colon: number): HeaderField {
  if (line.length > LINE_LENGTH_MAX) return makeField(line, colon)
  const known = lines.get(line)
  if (known !== undefined) return known
  const field = makeField(line, colon)
  if (field.about.indexing === Indexing.WITHOUT) return field
  if (lines.size >= LINES_MAX) lines.clear()
  // Copy the line, because a slice would keep the whole head alive.
  const ownLine = Buffer.from(line, 'latin1').toString('latin1')
  const kept = makeField(ownLine, colon)
  lines.set(ownLine, kept)
  return kept
}

function makeField(line: string, colon: number): HeaderField {
  return new HeaderField(line.slice(0, colon).toLowerCase(), trimBlanks(line.slice(colon + 1)))
}

/** Returns the `:status` field for a status code. */
export function statusField(status: number): HeaderField {
  const known = statuses[status]
  if (known !== undefined) return known
  const field = new HeaderField(':status', String(status))
  statuses[status] = field
  return field
}

/**
 * Parses header lines from `renderHeader` and appends them to `fields`. Usually only the last line, which holds an id,
 * differs between requests, so all earlier lines are looked up in the cache as one block.
 */
export function pushLines(fields: HeaderField[], text: string): void {
  if (text === '') return
  const lastStart = text.lastIndexOf('\r\n', text.length - 3) + 2
  // Test for several lines. With only one, `lastIndexOf` returns -1 and `lastStart` is 1.
  if (lastStart > 1) {
    const known = findCommon(text.slice(0, lastStart))
    for (let i = 0; i < known.length; i++) fields.push(known[i]!)
    fields.push(parseLine(text, lastStart, text.length - 2))
  } else {
    fields.push(parseLine(text, 0, text.length - 2))
  }
}

function findCommon(text: string): readonly HeaderField[] {
  const at = text.length % recentLines.length
  const recent = recentLines[at]
  if (recent?.text === text) return recent.fields
  let known = commonLines.get(text)
  if (known === undefined) {
    known = { text, fields: parseLines(text) }
    if (commonLines.size >= COMMON_LINES_MAX) commonLines.clear()
    commonLines.set(text, known)
  }
  recentLines[at] = known
  return known.fields
}

/** Adds the target's extra headers to a response. Its `replacedLocation` replaces the backend's Location header. */
export function pushTargetLines(fields: HeaderField[], target: ForwardTarget | null): HeaderField[] {
  if (target === null) return fields
  const { extraResponseHead, lateResponseHead, replacedLocation } = target
  const kept = replacedLocation === undefined ? fields : fields.filter(field => field.name !== 'location')
  pushLines(kept, extraResponseHead)
  if (lateResponseHead !== undefined) pushLines(kept, lateResponseHead())
  if (replacedLocation !== undefined) pushLines(kept, replacedLocation)
  return kept
}

function parseLines(text: string): HeaderField[] {
  const fields: HeaderField[] = []
  for (let start = 0; start < text.length; ) {
    const end = text.indexOf('\r\n', start)
    fields.push(parseLine(text, start, end))
    start = end + 2
  }
  return fields
}

/** Parses a line from `renderHeader`, which has one space after the colon and no other padding. */
function parseLine(text: string, start: number, end: number): HeaderField {
  const colon = text.indexOf(':', start)
  return new HeaderField(text.slice(start, colon).toLowerCase(), text.slice(colon + 2, end))
}

/** Whether the fields include Date. A proxy must add it to a response that has none (RFC 9110 §6.6.1). */
export function hasDate(fields: readonly HeaderField[]): boolean {
  for (let i = 0; i < fields.length; i++) if (fields[i]!.name === 'date') return true
  return false
}

/** Renders already validated fields as HTTP/1.1 header lines. */
export function renderFields(fields: readonly HeaderField[]): string {
  let text = ''
  for (const { name, value } of fields) text += `${name}: ${value}\r\n`
  return text
}

/** The fields of an HTTP/2 response, without those that the policy or the protocol drops. */
export function collectResponse(fields: readonly HeaderField[], status: number, policy: CompiledPolicy): HeaderField[] {
  const { responseTable, isDroppedCookie } = policy
  const kept: HeaderField[] = []
  for (const field of fields) {
    const { kind } = field.about
    if (kind !== FieldKind.REGULAR && kind !== FieldKind.CONTENT_LENGTH && kind !== FieldKind.COOKIE) continue
    if (kind === FieldKind.CONTENT_LENGTH) {
      if (status >= 200 && status !== 204) kept.push(field)
      continue
    }
    const code = field.codeIn(responseTable)
    if (code === FieldCode.OTHER) kept.push(field)
    else if (code === FieldCode.SET_COOKIE && !isDroppedCookie(field.value)) {
      kept.push(field)
    }
  }
  return kept
}

/**
 * The trailers to forward. Framing, routing and authentication fields are dropped, as are those that the policy names.
 */
export function collectTrailers(
  trailers: readonly HeaderField[] | null,
  table: CompiledPolicy['responseTable'],
): readonly HeaderField[] | null {
  if (trailers === null) return null
  const kept = trailers.filter(
    field =>
      field.fault === '' && field.about.kind === FieldKind.REGULAR && table.codeOfName(field.name) === FieldCode.OTHER,
  )
  return kept.length === 0 ? null : kept
}

/** Creates a `HeaderGetter` for decoded fields. */
export function getterOver(fields: readonly HeaderField[]): (lowerName: string) => string | undefined {
  return lowerName => {
    let value: string | undefined
    for (const field of fields) {
      if (field.name === lowerName) value = value === undefined ? field.value : `${value}, ${field.value}`
    }
    return value
  }
}

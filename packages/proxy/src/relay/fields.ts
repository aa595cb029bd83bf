import type { ForwardTarget } from '../contract/exchange.ts'
import type { CompiledPolicy } from '../h1/compiled-policy.ts'
import { FieldCode } from '../h1/field-table.ts'
import { trimBlanks } from '../h1/field-values.ts'
import { latin1Copy } from '../h1/latin1.ts'
import { FieldKind, Indexing } from '../h2/field-name.ts'
import { HeaderField } from '../h2/index.ts'

/** The size limit of the cache of parsed lines. */
const LINES_MAX = 1024
/** Longer lines rarely repeat, so they are not cached. */
const LINE_LENGTH_MAX = 256
const STATUS_MAX = 999

/** The size limit of the cache of parsed blocks of extra header lines. Each service has a few such blocks. */
const COMMON_LINES_MAX = 512

/** The size of the caches in front of the maps. Comparing a text with one candidate is cheaper than hashing it. */
const RECENT_SLOTS = 256

interface Line {
  readonly text: string
  readonly field: HeaderField
}

/** A block of header lines up to the value of its last line. */
interface CommonLines {
  readonly text: string
  readonly fields: readonly HeaderField[]
  /** The latest whole text that began with the block, and its last field. */
  whole: string
  last: HeaderField
}

const lines = new Map<string, Line>()
const commonLines = new Map<string, CommonLines>()
/** The most recently used line for each hash of the lengths of its name and value. */
const recentLines = new Array<Line | undefined>(RECENT_SLOTS).fill(undefined)
/** The most recently used block for each length of a whole text. */
const recentBlocks = new Array<CommonLines | undefined>(RECENT_SLOTS).fill(undefined)
let date = new HeaderField('date', '')
const statuses: (HeaderField | undefined)[] = new Array<HeaderField | undefined>(STATUS_MAX + 1).fill(undefined)

/**
 * Returns the field for a header line without its CRLF. Most lines repeat across responses, and a cached field need not
 * be validated again.
 */
export function fieldOfLine(line: string, colon: number): HeaderField {
  if (line.length > LINE_LENGTH_MAX) return makeField(line, colon)
  const slot = (line.length + colon * 37) % RECENT_SLOTS
  const recent = recentLines[slot]
  if (recent !== undefined && recent.text === line) return recent.field
  let known = lines.get(line)
  if (known === undefined) {
    const field = makeField(line, colon)
    if (field.about.indexing === Indexing.WITHOUT) return field
    if (lines.size >= LINES_MAX) lines.clear()
    const text = latin1Copy(line)
    known = { text, field: new HeaderField(field.about, trimBlanks(text.slice(colon + 1))) }
    lines.set(text, known)
  }
  recentLines[slot] = known
  return known.field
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

/** Returns the Date field for a formatted time. */
export function dateField(value: string): HeaderField {
  if (date.value !== value) date = new HeaderField(date.about, value)
  return date
}

/**
 * Parses header lines from `renderHeader` and appends them to `fields`. Usually the text repeats, or only the value of
 * its last line differs, so everything before that value is cached as one block.
 */
export function pushLines(fields: HeaderField[], text: string): void {
  if (text === '') return
  const slot = text.length % RECENT_SLOTS
  let block = recentBlocks[slot]
  if (block === undefined || block.whole !== text) {
    block = findCommon(text)
    recentBlocks[slot] = block
  }
  for (let i = 0; i < block.fields.length; i++) fields.push(block.fields[i]!)
  fields.push(block.last)
}

function findCommon(whole: string): CommonLines {
  const lastStart = whole.lastIndexOf('\n', whole.length - 3) + 1
  const text = whole.slice(0, whole.indexOf(':', lastStart) + 2)
  let known = commonLines.get(text)
  if (known === undefined) {
    const fields = parseLines(whole)
    known = { text, whole, last: fields.pop()!, fields }
    if (commonLines.size >= COMMON_LINES_MAX) commonLines.clear()
    commonLines.set(text, known)
  } else if (known.whole !== whole) {
    known.whole = whole
    known.last = new HeaderField(known.last.about, whole.slice(text.length, -2))
  }
  return known
}

/** Adds the target's extra headers to a response. Its `replacedLocation` replaces the backend's Location header. */
export function pushTargetLines(
  fields: HeaderField[],
  target: ForwardTarget | null,
  idField: HeaderField | undefined,
): HeaderField[] {
  if (target === null) return fields
  const { extraResponseHead, lateResponseHead, replacedLocation } = target
  const kept = replacedLocation === undefined ? fields : fields.filter(field => field.name !== 'location')
  pushLines(kept, extraResponseHead)
  if (idField !== undefined) kept.push(idField)
  if (lateResponseHead !== undefined) pushLines(kept, lateResponseHead())
  if (replacedLocation !== undefined) pushLines(kept, replacedLocation)
  return kept
}

function parseLines(text: string): HeaderField[] {
  const fields: HeaderField[] = []
  for (let start = 0; start < text.length;) {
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
    const code = field.about.codeIn(responseTable)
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
    for (let i = 0; i < fields.length; i++) {
      const field = fields[i]!
      if (field.name === lowerName) value = value === undefined ? field.value : `${value}, ${field.value}`
    }
    return value
  }
}

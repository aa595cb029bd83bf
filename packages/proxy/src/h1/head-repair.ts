import { listMembers, trimBlanks } from './field-values.ts'
import { Scan } from './head-scanner.ts'

/** The maximum number of empty lines skipped before a status line. Some servers write them after the previous body. */
const EMPTY_LINES_MAX = 4
const LF = 0x0a
const PROTOCOL = 'HTTP/'
const STATUS_LINE = /^HTTP\/(\d)\.(\d)[ \t]+(\d{3})(?:[ \t]+(.*))?$/
const FIELD_LINE = /^([!#$%&'*+.^_`|~0-9A-Za-z-]+)[ \t]*:(.*)$/
const CONTROL_CHARACTERS = /[\0-\x08\x0b-\x1f\x7f]/g

/**
 * Rewrites a backend's response head that the strict scanner rejects, so that applications that work behind nginx and
 * HAProxy work here too. The result is scanned again by the strict rules, so the client never sees the flaws.
 *
 * It repairs the flaws that both nginx and HAProxy tolerate, and those that RFC 9112 requires a proxy to repair (spaces
 * before a colon §5.1, folded lines §5.2). It rejects everything ambiguous: a bare CR, conflicting Content-Length
 * values and unknown transfer codings.
 */
export class HeadRepair {
  readonly #bytesMax: number
  readonly #isTrailers: boolean
  #isStatusLineDue: boolean
  #emptyLines = 0
  #statusLine = ''
  #fields: [name: string, value: string][] = []
  /** The number of octets consumed. It counts complete lines only, and covers the whole head at the end. */
  length = 0
  /** Describes why the head is invalid. */
  error = ''

  /** @param hasStatusLine false for trailers */
  constructor(hasStatusLine: boolean, bytesMax: number) {
    this.#isTrailers = !hasStatusLine
    this.#isStatusLineDue = hasStatusLine
    this.#bytesMax = bytesMax
  }

  /** Reads more of the head. Call it repeatedly with the same `base` and a growing `end`. */
  read(bytes: Buffer, base: number, end: number): number {
    for (;;) {
      const from = base + this.length
      const found = bytes.indexOf(LF, from)
      const isWhole = found >= 0 && found < end
      if ((isWhole ? found + 1 : end) - base > this.#bytesMax) {
        return this.#bad(`a head of more than ${this.#bytesMax} bytes`)
      }
      if (!isWhole) return this.#judgeBeginning(bytes.toString('latin1', from, Math.min(end, from + PROTOCOL.length)))
      this.length = found + 1 - base
      const result = this.#take(bytes.toString('latin1', from, found))
      if (result !== Scan.MORE) return result
    }
  }

  /** Renders the head in a form that the strict scanner accepts. Call it only after `read` has finished. */
  render(): Buffer {
    let text = this.#statusLine
    for (const [name, value] of this.#fields) text += `${name}: ${value}\r\n`
    return Buffer.from(`${text}\r\n`, 'latin1')
  }

  /** Fails early if the first bytes are not HTTP. */
  #judgeBeginning(text: string): number {
    const mayBeOurs = !this.#isStatusLineDue || PROTOCOL.startsWith(text) || text === '\r'
    return mayBeOurs ? Scan.MORE : this.#bad('no HTTP status line')
  }

  #take(lineWithCr: string): number {
    const line = lineWithCr.endsWith('\r') ? lineWithCr.slice(0, -1) : lineWithCr
    if (line.includes('\r')) return this.#bad('a CR that ends no line')
    if (this.#isStatusLineDue) return this.#takeStatusLine(line)
    if (line === '') return this.#isTrailers ? Scan.DONE : this.#settle()
    if (line.startsWith(' ') || line.startsWith('\t')) return this.#takeFold(line)
    const match = FIELD_LINE.exec(line)
    if (match === null)
      return this.#bad(line.includes(':') ? 'a field name with forbidden characters' : 'a line without a colon')
    this.#fields.push([match[1]!, clean(match[2]!)])
    return Scan.MORE
  }

  #takeStatusLine(line: string): number {
    if (line === '' && this.#emptyLines < EMPTY_LINES_MAX) {
      this.#emptyLines += 1
      return Scan.MORE
    }
    if (!line.startsWith(PROTOCOL)) return this.#bad('no HTTP status line')
    const match = STATUS_LINE.exec(line)
    if (match === null) return this.#bad('a malformed status line')
    const [, major, minor, status, reason = ''] = match
    if (status! < '100') return this.#bad('a status below 100')
    const isOld = major === '0' || (major === '1' && minor === '0')
    this.#statusLine = `HTTP/1.${isOld ? 0 : 1} ${status} ${clean(reason)}\r\n`
    this.#isStatusLineDue = false
    return Scan.MORE
  }

  #takeFold(line: string): number {
    const last = this.#fields.at(-1)
    if (last === undefined) return this.#bad('a blank before the first field')
    last[1] = clean(`${last[1]} ${clean(line)}`)
    return Scan.MORE
  }

  /** Checks, once all lines have arrived, that the length of the body is unambiguous. */
  #settle(): number {
    const lengths = this.#takeOut('content-length')
    const codings = this.#takeOut('transfer-encoding')
    const members = codings.flatMap(listMembers).filter(coding => coding !== 'identity')
    if (codings.length > 1) return this.#bad('two Transfer-Encoding fields')
    if (members.length > 1 || (members[0] ?? 'chunked') !== 'chunked') {
      return this.#bad('a Transfer-Encoding other than chunked')
    }
    const values = new Set(
      lengths.flatMap(value => value.split(',')).map(value => clean(value).replace(/^0+(?=\d)/, '')),
    )
    for (const value of values) if (!/^\d{1,15}$/.test(value)) return this.#bad('a Content-Length that is no number')
    if (values.size > 1) return this.#bad('two different Content-Length fields')
    // RFC 9112 §6.3: Transfer-Encoding overrides Content-Length, which must not be forwarded with it.
    if (members.length > 0) this.#fields.push(['Transfer-Encoding', 'chunked'])
    else for (const value of values) this.#fields.push(['Content-Length', value])
    return Scan.DONE
  }

  /** Removes the fields of this name; returns their values. */
  #takeOut(lowerName: string): string[] {
    const taken: string[] = []
    this.#fields = this.#fields.filter(([name, value]) => {
      const isKept = name.toLowerCase() !== lowerName
      if (!isKept) taken.push(value)
      return isKept
    })
    return taken
  }

  #bad(error: string): number {
    this.error = error
    return Scan.BAD
  }
}

/** Replaces control characters with spaces (RFC 9110 §5.5) and trims the value. */
function clean(value: string): string {
  return trimBlanks(value.replace(CONTROL_CHARACTERS, ' '))
}

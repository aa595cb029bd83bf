import type { SeenRequest } from './observation.ts'

const HEAD_BYTES_MAX = 1024 * 1024

/** A request, and how far a backend must answer it before its body comes. */
export type ReadRequest = SeenRequest & { readonly expectsContinue: boolean; readonly hasBody: boolean }

/** A final response with the interim ones before it. */
export interface ReadResponse {
  readonly status: number
  readonly body: string
  readonly isComplete: boolean
  /** The flaws that a proxy should not have sent. */
  readonly flaws: readonly string[]
  /** Octets of all, and of the interim responses. */
  readonly bytes: number
  readonly interimBytes: number
  /** Another response may follow. */
  readonly keepsConnection: boolean
}

/** Strictly parses the request at the start of `text`, even if it is incomplete. */
export function readRequest(text: string): ReadRequest {
  const { startLine, fields, flaws, end } = readHead(text)
  const start = /^([!#$%&'*+.^_`|~0-9A-Za-z-]+) (\S+) (HTTP\/1\.[01])$/.exec(startLine)
  if (start === null) flaws.push('framing: not a request line')
  const hosts = valuesOf(fields, 'host')
  if (hosts.length !== 1 && start?.[3] === 'HTTP/1.1') flaws.push('not exactly one Host')
  const framing = framingOf(fields, flaws)
  const bodyText = end === 0 ? '' : text.slice(end)
  const body = end === 0 ? noBody(false) : readBody(bodyText, framing, flaws)
  const about = /c(\d+)-/.exec(valuesOf(fields, 'x-case')[0] ?? '') ?? /c(\d+)-/.exec(startLine) ?? /c(\d+)-/.exec(text)
  return {
    caseId: about === null ? -1 : Number(about[1]),
    method: start?.[1] ?? '',
    target: start?.[2] ?? startLine,
    version: start?.[3] ?? '',
    fields,
    framing: framing.kind,
    body: body.payload,
    trailers: body.trailers,
    isComplete: body.isComplete,
    flaws,
    bytes: end + body.bytes,
    expectsContinue: end > 0 && valuesOf(fields, 'expect').some(value => /^100-continue$/i.test(value)),
    hasBody: bodyText !== '',
  }
}

/** The same for the answer to a request with this method; `hasEnded` says that the connection was closed in order behind `text`. */
export function readResponse(text: string, method: string, hasEnded: boolean): ReadResponse {
  const flaws: string[] = []
  let interimBytes = 0
  for (;;) {
    const head = readHead(text.slice(interimBytes))
    flaws.push(...head.flaws)
    const start = /^HTTP\/1\.1 (\d{3}) [\t\x20-\x7e\x80-\xff]*$/.exec(head.startLine)
    const status = Number(start?.[1] ?? 0)
    const isInterim = status >= 100 && status < 200 && status !== 101
    if (isInterim && head.end > 0) {
      interimBytes += head.end
      continue
    }
    const about = { status, interimBytes, flaws }
    if (head.end === 0) return { ...about, body: '', isComplete: false, bytes: text.length, keepsConnection: false }
    if (start === null) flaws.push('framing: not a status line')
    const from = interimBytes + head.end
    const framing = framingOf(head.fields, flaws)
    const isBodyless = method === 'HEAD' || status === 204 || status === 304
    const endsWithConnection = framing.kind === 'none' && !isBodyless
    const body = isBodyless
      ? noBody(true)
      : endsWithConnection
        ? { payload: text.slice(from), bytes: text.length - from, isComplete: hasEnded }
        : readBody(text.slice(from), framing, flaws)
    const closes = valuesOf(head.fields, 'connection').some(value => /\bclose\b/i.test(value))
    return {
      ...about,
      body: body.payload,
      isComplete: body.isComplete,
      bytes: body.isComplete ? from + body.bytes : text.length,
      keepsConnection: body.isComplete && !endsWithConnection && !closes,
    }
  }
}

type Field = [name: string, value: string]

interface ReadHead {
  readonly startLine: string
  readonly fields: Field[]
  readonly flaws: string[]
  /** Behind the empty line; 0 when it has not come. */
  readonly end: number
}

function readHead(text: string): ReadHead {
  const flaws: string[] = []
  const headEnd = text.indexOf('\r\n\r\n')
  const raw = headEnd < 0 ? text.slice(0, HEAD_BYTES_MAX) : text.slice(0, headEnd)
  const [startLine = '', ...lines] = raw.split('\r\n')
  if (/[\r\n]/.test(raw.replaceAll('\r\n', ''))) flaws.push('framing: bare CR or LF in the head')
  if (/[\0-\x08\x0b\x0c\x0e-\x1f\x7f]/.test(raw)) flaws.push('control character in the head')
  const fields: Field[] = []
  for (const line of lines) {
    const field = /^([!#$%&'*+.^_`|~0-9A-Za-z-]+):[ \t]*(.*?)[ \t]*$/s.exec(line)
    if (field === null) flaws.push(/^[ \t]/.test(line) ? 'framing: folded line' : 'framing: not a field')
    else fields.push([(field[1] as string).toLowerCase(), field[2] as string])
  }
  return { startLine, fields, flaws, end: headEnd < 0 ? 0 : headEnd + 4 }
}

function valuesOf(fields: readonly Field[], name: string): string[] {
  return fields.filter(([one]) => one === name).map(([, value]) => value)
}

interface ReadFraming {
  readonly kind: SeenRequest['framing']
  readonly length: number
}

function framingOf(fields: readonly Field[], flaws: string[]): ReadFraming {
  const [lengths, codings] = [valuesOf(fields, 'content-length'), valuesOf(fields, 'transfer-encoding')]
  if (lengths.length + codings.length > 1) flaws.push('framing: said more than once')
  if (codings.length > 0) {
    if (codings.join().toLowerCase() !== 'chunked') flaws.push('framing: unknown coding')
    return { kind: 'chunked', length: 0 }
  }
  if (lengths.length === 0) return { kind: 'none', length: 0 }
  if (!/^\d{1,15}$/.test(lengths[0] as string)) flaws.push('framing: not a length')
  return { kind: 'length', length: Number.parseInt(lengths[0] as string, 10) || 0 }
}

interface ReadBody {
  readonly payload: string
  readonly trailers: string
  readonly bytes: number
  readonly isComplete: boolean
}

const noBody = (isComplete: boolean): ReadBody => ({ payload: '', trailers: '', bytes: 0, isComplete })

function readBody(text: string, { kind, length }: ReadFraming, flaws: string[]): ReadBody {
  if (kind === 'chunked') return readChunks(text, flaws)
  if (kind === 'none') return noBody(true)
  return { payload: text.slice(0, length), trailers: '', bytes: length, isComplete: text.length >= length }
}

function readChunks(text: string, flaws: string[]): ReadBody {
  let at = 0
  let payload = ''
  const stop = (isComplete: boolean, trailers = ''): ReadBody => ({ payload, trailers, bytes: at, isComplete })
  for (;;) {
    const lineEnd = text.indexOf('\r\n', at)
    if (lineEnd < 0) return stop(false)
    const line = /^([0-9a-f]{1,64})(;[\t\x20-\x7e]*)?$/i.exec(text.slice(at, lineEnd))
    if (line === null) {
      flaws.push('framing: not a chunk size')
      at = text.length
      return stop(true)
    }
    const size = Number.parseInt(line[1] as string, 16)
    at = lineEnd + 2
    if (size === 0) break
    if (text.length < at + size + 2) {
      payload += text.slice(at, at + size)
      return stop(false)
    }
    payload += text.slice(at, at + size)
    at += size + 2
    if (text.slice(at - 2, at) !== '\r\n') flaws.push('framing: a chunk does not end where its size says')
  }
  const trailersEnd = text.startsWith('\r\n', at) ? at : text.indexOf('\r\n\r\n', at)
  if (trailersEnd < 0) return stop(false)
  const trailers = trailersEnd === at ? '' : text.slice(at, trailersEnd)
  at = trailersEnd === at ? at + 2 : trailersEnd + 4
  return stop(true, trailers)
}

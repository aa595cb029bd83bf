import { createPrng, type Prng } from '../../../packages/base/src/index.ts'
import { ODD_TARGET, type Talk } from './lane.ts'

/** Requests or a response, damaged in a few places. */
export interface Mutation {
  readonly index: number
  readonly kind: 'requests' | 'response'
  /** The mutated bytes. */
  readonly bytes: Buffer
  readonly talk: Talk
}

const HIDDEN_REQUEST = 'GET /hidden HTTP/1.1\r\nHost: a\r\n\r\n'
const HIDDEN_RESPONSE = 'HTTP/1.1 200 OK\r\nDate: x\r\nContent-Length: 6\r\n\r\nhidden'
const DATE = 'Date: Fri, 01 Jan 2027 00:00:00 GMT\r\n'

const chunk = (data: string, extension = ''): string => `${data.length.toString(16)}${extension}\r\n${data}\r\n`
const withLength = (body: string): string => `Content-Length: ${body.length}\r\n\r\n${body}`
const withChunks = (body: string): string => `Transfer-Encoding: chunked\r\n\r\n${body}`

/** Sound messages of every framing; many bodies look like messages, to catch a parser that loses count. */
const REQUESTS: readonly string[] = [
  'GET /a HTTP/1.1\r\nHost: a\r\nAccept: */*\r\n\r\n',
  `POST /b HTTP/1.1\r\nHost: a\r\n${withLength('hello')}`,
  `POST /c HTTP/1.1\r\nHost: a\r\n${withLength(HIDDEN_REQUEST)}`,
  `POST /d HTTP/1.1\r\nHost: a\r\n${withChunks(`${chunk('hello')}${chunk('you', ';a=b')}0\r\n\r\n`)}`,
  `POST /e HTTP/1.1\r\nHost: a\r\n${withChunks(`${chunk(HIDDEN_REQUEST)}0\r\nX-Sum: 1\r\n\r\n`)}`,
  `PUT /f HTTP/1.0\r\nHost: a\r\nConnection: keep-alive\r\n${withLength('0\r\n\r\n')}`,
  `GET /g HTTP/1.1\r\nHost: a\r\nConnection: x-hop, keep-alive\r\nX-Hop: 1\r\n${withLength('')}`,
  'HEAD /h HTTP/1.1\r\nHost: a\r\nTE: trailers\r\n\r\n',
  'GET /i HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n',
  `POST http://a/j HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\n${withLength(HIDDEN_REQUEST)}`,
]

const OK = `HTTP/1.1 200 OK\r\n${DATE}`
const RESPONSES: readonly string[] = [
  `${OK}${withLength('hello')}`,
  `${OK}X-A: b\r\n${withLength(HIDDEN_RESPONSE)}`,
  `${OK}${withChunks(`${chunk('hello')}${chunk('you', ';a=b')}0\r\n\r\n`)}`,
  `${OK}${withChunks(`${chunk(HIDDEN_RESPONSE)}0\r\nX-Sum: 1\r\n\r\n`)}`,
  `HTTP/1.0 200 OK\r\n${DATE}\r\nuntil the end`,
  `HTTP/1.0 200 OK\r\n${DATE}Connection: keep-alive\r\n${withLength(HIDDEN_RESPONSE)}`,
  `HTTP/1.1 204 No Content\r\n${DATE}\r\n`,
  `HTTP/1.1 304 Not Modified\r\n${DATE}Content-Length: 5\r\n\r\n`,
  `HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n${OK}${withLength('hello')}`,
  `${OK}Connection: close\r\n\r\n${HIDDEN_RESPONSE}`,
  `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n${HIDDEN_RESPONSE}`,
]
/** The requests that a mutated response answers. */
const ASKED: readonly string[] = [
  `GET ${ODD_TARGET} HTTP/1.1\r\nHost: a\r\n\r\n`,
  `GET ${ODD_TARGET} HTTP/1.1\r\nHost: a\r\n\r\n`,
  `GET ${ODD_TARGET} HTTP/1.0\r\nHost: a\r\nConnection: keep-alive\r\n\r\n`,
  `GET ${ODD_TARGET} HTTP/1.0\r\n\r\n`,
  `HEAD ${ODD_TARGET} HTTP/1.1\r\nHost: a\r\n\r\n`,
]
/** It follows the mutation. A parser that lost count gives it a wrong answer. */
const ASKED_AFTER = 'GET /after HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n'
/** The same for requests. */
const LAST_REQUEST = 'GET /last HTTP/1.1\r\nHost: a\r\n\r\n'

/** Octets that some parser somewhere takes for an end, a blank, a digit or nothing. */
const OCTETS = [...'\r\n\t \0\x0b\x0c\x1c\x7f\x85\xa0\xad:;,+-0x5"\\#%']
const LINE_ENDS = ['\n', '\r', '\r\r\n', '\n\r\n', '\r\n ', '\r\n\t', '']
const FRAMING = [
  'Content-Length: 0',
  'Content-Length: 5',
  'Content-Length: 005',
  'Content-Length: 5, 5',
  'Content-Length: +5',
  'Content-Length : 5',
  'Content_Length: 5',
  'Content-Length: 34',
  'Transfer-Encoding: chunked',
  'Transfer-Encoding : chunked',
  'Transfer-Encoding: identity',
  'Transfer-Encoding: gzip, chunked',
  'Transfer-Encoding: chunked, ',
  'Transfer-Encoding:\x0bchunked',
  'Transfer-Encoding: xchunked',
  'Transfer_Encoding: chunked',
  'Connection: close',
  'Connection: content-length',
  'Connection: transfer-encoding, close',
  'Host: b',
  'Expect: 100-continue',
  'X: 1\r\n\tContent-Length: 5',
]
const SIZES = [
  '0',
  '00',
  '5',
  '05',
  '005',
  '0x5',
  '5 ',
  ' 5',
  '+5',
  '-5',
  '5;a',
  '5 ;a',
  '5,',
  '5\t',
  'A',
  '100000005',
  '',
]

const pick = <T>(prng: Prng, values: readonly T[]): T => values[prng.below(values.length)] as T

type Operation = (text: string, prng: Prng) => string

/** A place next to something that matters: a line end, a colon, a blank, a digit. */
function place(text: string, prng: Prng): number {
  const from = prng.below(text.length)
  const found = text.slice(from).search(/[\r\n:;, \d]/)
  return Math.min(text.length, from + Math.max(0, found) + prng.below(2))
}

/** Replaces one match of a pattern, if there is one. */
function replaceOne(text: string, pattern: RegExp, prng: Prng, replace: (match: string) => string): string {
  const matches = [...text.matchAll(pattern)]
  if (matches.length === 0) return text
  const { index, 0: match } = pick(prng, matches)
  return text.slice(0, index) + replace(match) + text.slice(index + match.length)
}

function addField(text: string, prng: Prng): string {
  return replaceOne(text, /\r\n(?=[A-Z]|\r\n)/g, prng, () => `\r\n${pick(prng, FRAMING)}\r\n`)
}

const OPERATIONS: readonly Operation[] = [
  (text, prng) => {
    const at = prng.below(text.length)
    return text.slice(0, at) + String.fromCharCode(prng.below(256)) + text.slice(at + 1)
  },
  (text, prng) => {
    const at = place(text, prng)
    return text.slice(0, at) + pick(prng, OCTETS) + text.slice(at)
  },
  (text, prng) => {
    const at = place(text, prng)
    return text.slice(0, at) + pick(prng, OCTETS) + text.slice(at + 1)
  },
  (text, prng) => {
    const at = place(text, prng)
    return text.slice(0, at) + text.slice(at + 1 + prng.below(2))
  },
  (text, prng) => replaceOne(text, /\r\n/g, prng, () => pick(prng, LINE_ENDS)),
  addField,
  // Nothing is as likely to be read in two ways.
  addField,
  (text, prng) => replaceOne(text, /(?<=\r\n)[A-Z][\w-]*:[^\r\n]*\r\n/g, prng, line => line + line),
  (text, prng) => replaceOne(text, /(?<=\r\n)[A-Z][\w-]*:[^\r\n]*\r\n/g, prng, () => ''),
  (text, prng) => replaceOne(text, /(?<=\r\n)[A-Z][\w-]*:[^\r\n]*\r\n/g, prng, line => line.toLowerCase()),
  (text, prng) =>
    replaceOne(text, /(?<=Length: )\d+/g, prng, digits =>
      pick(prng, [`0${digits}`, ` ${digits} `, '5', '0', `${digits}0`, `${digits}, ${digits}`]),
    ),
  (text, prng) => replaceOne(text, /(?<=\r\n)[\da-f]+(?=[;\r])/g, prng, () => pick(prng, SIZES)),
  (text, prng) =>
    replaceOne(text, /HTTP\/1\.\d/g, prng, () =>
      pick(prng, ['HTTP/1.0', 'HTTP/1.1', 'HTTP/1.2', 'HTTP/2.0', 'http/1.1']),
    ),
]

/** The same mutation from the same seed and index. */
export function mutate(seed: number, index: number): Mutation {
  // Neighbouring seeds would give the same mutations at neighbouring indexes.
  const SEED_FACTOR = 0x9e3779b1
  const prng = createPrng(Math.imul(seed, SEED_FACTOR) + index)
  const isResponse = prng.below(2) === 0
  const sources = isResponse ? RESPONSES : REQUESTS
  let text = pick(prng, sources)
  // Append pipelined requests, or unsolicited responses.
  for (let more = isResponse ? Math.max(0, prng.below(6) - 4) : prng.below(3); more > 0; more--) {
    text += pick(prng, sources)
  }
  for (let times = 1 + prng.below(3); times > 0; times--) text = pick(prng, OPERATIONS)(text, prng)
  const bytes = Buffer.from(text, 'latin1')
  const asked = isResponse ? Buffer.from(pick(prng, ASKED) + ASKED_AFTER) : Buffer.from(text + LAST_REQUEST, 'latin1')
  return {
    index,
    kind: isResponse ? 'response' : 'requests',
    bytes,
    talk: { bytes: asked, endsWithFin: !isResponse, oddResponse: isResponse ? bytes : null },
  }
}

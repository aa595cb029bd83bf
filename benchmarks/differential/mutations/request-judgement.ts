import { createHash } from 'node:crypto'
import { createServer, type Server } from 'node:http'
import { connect } from 'node:net'
import { readRequest } from '../read-message.ts'
import type { Judge } from './judges.ts'
import type { BackendStream } from './lane.ts'
import { suitRequest } from './tastes.ts'

/** Stands behind each whole stream: a parser that finds it has found where the stream ended. */
const MARKER = 'GET /marker HTTP/1.1\r\nHost: a\r\n\r\n'
/** Streams on one connection. */
const BATCH = 50
const CONNECTIONS = 12
const PATIENCE_MS = 5_000

/** A difference between a judge's parse of `subject` and the strict parse. */
export interface Difference<Subject> {
  readonly subject: Subject
  readonly expected: string
  readonly found: string
}

/**
 * Answers each request with a description of it. This server is the Node judge, and the backend of the other judges.
 */
export async function startWitness(): Promise<Server> {
  const server = createServer({ maxHeaderSize: 256 * 1024, keepAliveTimeout: 60_000 }, (request, response) => {
    const pieces: Buffer[] = []
    request.on('error', () => undefined)
    request.on('data', piece => pieces.push(piece))
    request.on('end', () => {
      const body = Buffer.concat(pieces).toString('latin1')
      response.setHeader('x-seen', keyOf(request.method ?? '', request.url ?? '', body))
      response.setHeader('content-length', 0)
      response.end()
    })
  })
  await new Promise<void>(resolve => server.listen({ port: 0, host: '127.0.0.1', backlog: 1024 }, resolve))
  return server
}

/** A request in one word. */
function keyOf(method: string, target: string, body: string): string {
  const digest = createHash('md5').update(`${target}\n${body}`, 'latin1').digest('hex').slice(0, 12)
  return `${method}/${body.length}/${digest}`
}

/** A stream for one judge, and the expected result. */
interface Question {
  readonly subject: BackendStream
  readonly bytes: string
  readonly isCut: boolean
  readonly keys: readonly string[]
}

function prepare(subject: BackendStream, judge: Judge['name']): Question {
  const { isCut } = subject
  const keys: string[] = []
  let bytes = ''
  let rest = subject.bytes
  while (rest !== '') {
    const message = rest.slice(0, readRequest(rest).bytes)
    const { isComplete, method, target, body } = readRequest(suitRequest(message, judge))
    if (!isComplete) break
    keys.push(keyOf(method, target, body))
    bytes += suitRequest(message, judge)
    rest = rest.slice(message.length)
  }
  if (isCut) return { subject, bytes: bytes + suitRequest(rest, judge), isCut, keys }
  return { subject, bytes: bytes + rest + MARKER, isCut, keys: [...keys, keyOf('GET', '/marker', '')] }
}

/** Asks a judge for the requests in each stream; returns where it disagrees. */
export async function judgeRequests(
  judge: Judge['name'],
  port: number,
  streams: readonly BackendStream[],
): Promise<Difference<BackendStream>[]> {
  const questions = streams.map(stream => prepare(stream, judge))
  const whole = questions.filter(({ isCut }) => !isCut)
  const batches = questions.filter(({ isCut }) => isCut).map(question => [question])
  for (let at = 0; at < whole.length; at += BATCH) batches.push(whole.slice(at, at + BATCH))
  const differences: Difference<BackendStream>[] = []
  const work = async (): Promise<void> => {
    for (let batch = batches.pop(); batch !== undefined; batch = batches.pop()) {
      const bytes = batch.map(question => question.bytes).join('')
      const keys = batch.flatMap(question => question.keys)
      const found = await ask(port, { bytes, isCut: batch[0]?.isCut === true, count: keys.length })
      const half = batch.length >> 1
      if (found.join() === keys.join()) continue
      if (half > 0) batches.push(batch.slice(0, half), batch.slice(half))
      else differences.push({ subject: batch[0]!.subject, expected: keys.join(' '), found: found.join(' ') })
    }
  }
  await Promise.all(Array.from({ length: CONNECTIONS }, work))
  return differences
}

interface Asked {
  readonly bytes: string
  readonly isCut: boolean
  /** So many requests are expected. */
  readonly count: number
}

/** Sends a stream; resolves with the requests found, and with a refusal if there was one. */
function ask(port: number, { bytes, isCut, count }: Asked): Promise<string[]> {
  return new Promise(resolve => {
    const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true, noDelay: true })
    const found: string[] = []
    let received = ''
    let hasEnded = false
    const finish = (): void => {
      clearTimeout(timer)
      socket.destroy()
      resolve(found)
    }
    const timer = setTimeout(() => {
      found.push('silence')
      finish()
    }, PATIENCE_MS)
    /** A stream that was cut: behind its whole requests only its end may come. */
    const settle = (): void => {
      if (found.length < count || hasEnded) return
      if (!isCut) {
        finish()
        return
      }
      hasEnded = true
      socket.end()
    }
    socket.setEncoding('latin1').on('data', (piece: string) => {
      received += piece
      for (let end = received.indexOf('\r\n\r\n'); end >= 0; end = received.indexOf('\r\n\r\n')) {
        const head = received.slice(0, end)
        received = received.slice(end + 4)
        if (/^HTTP\/1\.1 1/.test(head)) continue
        const key = /\r\nx-seen: (\S+)/i.exec(head)?.[1]
        if (key === undefined) {
          // A broken off request may be refused.
          if (!hasEnded) found.push(`refused (${head.slice(0, head.indexOf('\r\n'))})`)
          finish()
          return
        }
        found.push(key)
      }
      settle()
    })
    socket.on('end', finish).on('error', finish).on('close', finish)
    socket.write(bytes, 'latin1')
    settle()
  })
}

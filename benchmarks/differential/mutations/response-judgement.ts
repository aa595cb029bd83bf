import { createHash } from 'node:crypto'
import { Agent, type ClientRequest, type IncomingMessage, request } from 'node:http'
import { createServer, type Server, type Socket } from 'node:net'
import { readRequest, readResponse } from '../read-message.ts'
import { type Judge, REFUSAL_FIELD } from './judges.ts'
import type { Difference } from './request-judgement.ts'
import { type ForwardedResponse, suitResponse } from './tastes.ts'

const PATIENCE_MS = 5_000
const READY_RESPONSE = 'HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nmarker'

/** Behind it the judge has to find the end of the message before. */
const MARKER: ForwardedResponse = { method: 'GET', bytes: READY_RESPONSE, end: 'open' }

/** A backend that replays a response for every request. */
export class Replay {
  readonly #server: Server
  readonly #connections = new Set<Socket>()
  #next: ForwardedResponse = MARKER
  #last: Socket | null = null
  #isSameConnection = false

  private constructor() {
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, socket => this.#serve(socket))
  }

  static async start(): Promise<Replay> {
    const replay = new Replay()
    await new Promise<void>(resolve => replay.#server.listen(0, '127.0.0.1', resolve))
    return replay
  }

  get port(): number {
    return (this.#server.address() as { port: number }).port
  }

  /** The last request came on the connection of the one before. */
  get isSameConnection(): boolean {
    return this.#isSameConnection
  }

  stop(): void {
    this.#server.close()
    for (const socket of this.#connections) socket.destroy()
  }

  /** Sets the next response. */
  prepare(response: ForwardedResponse): void {
    this.#next = response
  }

  #serve(socket: Socket): void {
    let unread = ''
    this.#connections.add(socket)
    socket.on('close', () => this.#connections.delete(socket))
    socket.on('error', () => undefined).on('end', () => socket.end())
    socket.setEncoding('latin1').on('data', (piece: string) => {
      unread += piece
      const asked = readRequest(unread)
      if (!asked.isComplete) return
      unread = unread.slice(asked.bytes)
      this.#isSameConnection = socket === this.#last
      this.#last = socket
      const { bytes, end } = this.#next
      socket.write(bytes, 'latin1', () => {
        if (end === 'reset') socket.resetAndDestroy()
      })
      if (end === 'ended') socket.end()
    })
  }
}

/** Summarizes a response as the strict parser or a judge read it. `none` means that there was no complete response. */
const keyOf = (status: number, body: string): string =>
  `${status}/${body.length}/${createHash('md5').update(body, 'latin1').digest('hex').slice(0, 12)}`
const NONE = 'none'
const LEFT = 'left the connection'

function expectationOf({ method, bytes, end }: ForwardedResponse): string {
  const { status, body, isComplete } = readResponse(bytes, method, end === 'ended')
  return isComplete ? keyOf(status, body) : NONE
}

/** Lets a judge read each response; returns where it finds another one, or another end of it. */
export async function judgeResponses(
  judge: Judge['name'],
  routes: readonly { readonly replay: Replay; readonly port: number }[],
  responses: readonly ForwardedResponse[],
): Promise<Difference<ForwardedResponse>[]> {
  const differences: Difference<ForwardedResponse>[] = []
  const waiting = [...responses]
  const work = async ({ replay, port }: { replay: Replay; port: number }): Promise<void> => {
    const reader = new Reader(replay, port)
    for (let subject = waiting.pop(); subject !== undefined; subject = waiting.pop()) {
      const suited = suitResponse(subject, judge)
      const expected = expectationOf(suited)
      const found = await reader.read(suited)
      if (found !== expected) differences.push({ subject, expected, found })
    }
    reader.stop()
  }
  await Promise.all(routes.map(work))
  return differences
}

/** A client with one connection. */
class Reader {
  readonly #replay: Replay
  readonly #port: number
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 1 })

  constructor(replay: Replay, port: number) {
    this.#replay = replay
    this.#port = port
  }

  stop(): void {
    this.#agent.destroy()
  }

  /** A response and a marker behind it. */
  async read(response: ForwardedResponse): Promise<string> {
    const found = await this.#ask(response)
    const marker = await this.#ask(MARKER)
    if (marker !== expectationOf(MARKER)) return `${found}, then ${marker}`
    if (response.end === 'open' && !this.#replay.isSameConnection) return `${found}, ${LEFT}`
    return found
  }

  #ask(response: ForwardedResponse): Promise<string> {
    this.#replay.prepare(response)
    const { method } = response
    return new Promise(resolve => {
      const asked: ClientRequest = request(
        { port: this.#port, host: '127.0.0.1', path: '/', method, agent: this.#agent, timeout: PATIENCE_MS },
        (received: IncomingMessage) => {
          let body = ''
          received.setEncoding('latin1').on('data', (piece: string) => {
            body += piece
          })
          received.on('error', () => undefined)
          received.on('close', () => {
            const isWhole = received.complete && received.headers[REFUSAL_FIELD] === undefined
            resolve(isWhole ? keyOf(received.statusCode ?? 0, body) : NONE)
          })
        },
      )
      asked.on('timeout', () => {
        asked.destroy()
        resolve('silence')
      })
      asked.on('error', () => resolve(NONE)).end()
    })
  }
}

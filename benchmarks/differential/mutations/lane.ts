import { connect, createServer, type Server, type Socket } from 'node:net'
import { silentLogger } from '../../../packages/base/src/index.ts'
import { createProxyServer, type ProxyServer } from '../../../packages/proxy/src/index.ts'
import { type ReadRequest, readRequest } from '../read-message.ts'

/** The backend answers this target with what the conversation says. */
export const ODD_TARGET = '/odd'
export const OTHER_BODY = 'the backend'
const OTHER_RESPONSE = `HTTP/1.1 200 OK\r\nDate: today\r\nContent-Length: ${OTHER_BODY.length}\r\n\r\n${OTHER_BODY}`
/** Turns of the event loop in which the engine has read what the backend wrote: both live in this process. */
const READING_TURNS = 4
const WAIT_MS_MAX = 10_000
const HOUR_MS = 3_600_000

/** The input for one client connection. */
export interface Talk {
  readonly bytes: Buffer
  /** FIN follows. */
  readonly endsWithFin: boolean
  /** The backend's response to `ODD_TARGET`. */
  readonly oddResponse: Buffer | null
}

/** The traffic of one backend connection. */
export interface BackendStream {
  readonly bytes: string
  /** The last request broke off: its connection was closed. */
  readonly isCut: boolean
}

/** The result of a talk. */
export interface Transcript {
  readonly backendStreams: readonly BackendStream[]
  /** Requests that arrived whole, in order. */
  readonly requests: readonly ReadRequest[]
  /** What the client received. */
  readonly answers: string
  /** Its connection was closed in order, not reset. */
  readonly hasEnded: boolean
  /** For each request that the engine took for one: did it answer it to its end? */
  readonly areAnswered: readonly boolean[]
}

interface BackendConnection {
  readonly socket: Socket
  /** Everything since the talk began. */
  taken: string
  /** The part of it that has not been answered. */
  unread: string
}

/** An engine with its own backend, so that all traffic at the backend belongs to one talk. */
export class Lane {
  readonly #connections = new Set<BackendConnection>()
  #closed: BackendStream[] = []
  #requests: ReadRequest[] = []
  #areAnswered: boolean[] = []
  #oddResponse: Buffer | null = null
  #server!: Server
  #proxy!: ProxyServer
  #port = 0

  static async start(): Promise<Lane> {
    const lane = new Lane()
    lane.#server = createServer({ allowHalfOpen: true, noDelay: true }, socket => lane.#serve(socket))
    await new Promise<void>(resolve => lane.#server.listen(0, '127.0.0.1', resolve))
    const { port } = lane.#server.address() as { port: number }
    lane.#proxy = lane.#createProxy(port)
    lane.#port = (await lane.#proxy.listen({ host: '127.0.0.1', port: 0 })).port
    return lane
  }

  /** @throws {Error} when the engine lets the client or the backend wait for ever */
  async talk({ bytes, endsWithFin, oddResponse }: Talk): Promise<Transcript> {
    this.#closed = []
    this.#requests = []
    this.#areAnswered = []
    this.#oddResponse = oddResponse
    const { answers, hasEnded } = await this.#call(bytes, endsWithFin)
    await this.#settle()
    const backendStreams = this.#closed
    for (const connection of this.#connections) {
      if (connection.taken !== '') backendStreams.push({ bytes: connection.taken, isCut: false })
      connection.taken = ''
    }
    return { backendStreams, requests: this.#requests, answers, hasEnded, areAnswered: this.#areAnswered }
  }

  async stop(): Promise<void> {
    await this.#proxy.close(0)
    for (const { socket } of this.#connections) socket.destroy()
    this.#server.close()
  }

  #createProxy(backendPort: number): ProxyServer {
    return createProxyServer({
      headerPolicy: { dropRequest: { names: [], prefixes: [] } },
      log: silentLogger,
      onExchange: exchange => {
        const areAnswered = this.#areAnswered
        const index = areAnswered.push(false) - 1
        exchange.forward({
          host: '127.0.0.1',
          port: backendPort,
          extraRequestHead: '',
          extraResponseHead: '',
          connectTimeoutMs: HOUR_MS,
          responseTimeoutMs: HOUR_MS,
          streamIdleTimeoutMs: HOUR_MS,
          onOutcome: ({ kind }) => {
            const isUnanswered = kind === 'not-sent' || kind === 'failed-before-response'
            areAnswered[index] = isUnanswered || kind === 'completed'
            if (isUnanswered) exchange.respond({ status: 502, headers: [] })
          },
        })
      },
    })
  }

  #call(bytes: Buffer, endsWithFin: boolean): Promise<{ answers: string; hasEnded: boolean }> {
    return new Promise((resolve, reject) => {
      const client = connect({ port: this.#port, host: '127.0.0.1', allowHalfOpen: true, noDelay: true })
      let answers = ''
      let hasEnded = false
      const timer = setTimeout(() => {
        client.destroy()
        reject(new Error(`the engine does not end the connection; it has answered ${JSON.stringify(answers)}`))
      }, WAIT_MS_MAX)
      client.setEncoding('latin1').on('data', (piece: string) => {
        answers += piece
      })
      client.on('error', () => undefined)
      client.on('end', () => {
        hasEnded = true
        client.destroy()
      })
      client.on('close', () => {
        clearTimeout(timer)
        resolve({ answers, hasEnded })
      })
      if (endsWithFin) client.end(bytes)
      else client.write(bytes)
    })
  }

  /** Until the engine's connections are as many as ours, and none holds a part of a request. */
  async #settle(): Promise<void> {
    const endMs = performance.now() + WAIT_MS_MAX
    while (!this.#isSettled()) {
      if (performance.now() > endMs) throw new Error('a backend connection holds a part of a request and stays open')
      await turn()
    }
  }

  #isSettled(): boolean {
    if (this.#proxy.stats().upstreamConnections !== this.#connections.size) return false
    for (const { unread } of this.#connections) if (unread !== '') return false
    return true
  }

  #serve(socket: Socket): void {
    const connection: BackendConnection = { socket, taken: '', unread: '' }
    this.#connections.add(connection)
    socket.setEncoding('latin1').on('data', (piece: string) => {
      connection.taken += piece
      connection.unread += piece
      this.#answer(connection)
    })
    const finish = (): void => {
      if (!this.#connections.delete(connection)) return
      if (connection.taken !== '') this.#closed.push({ bytes: connection.taken, isCut: connection.unread !== '' })
      socket.destroy()
    }
    socket.on('end', finish).on('error', finish).on('close', finish)
  }

  #answer(connection: BackendConnection): void {
    const { socket } = connection
    while (connection.unread !== '') {
      const request = readRequest(connection.unread)
      if (!request.isComplete) {
        if (request.expectsContinue && !request.hasBody) socket.write('HTTP/1.1 100 Continue\r\n\r\n')
        return
      }
      connection.unread = connection.unread.slice(request.bytes)
      this.#requests.push(request)
      if (this.#oddResponse !== null && request.target === ODD_TARGET) void this.#answerOddly(socket, this.#oddResponse)
      else socket.write(request.method === 'HEAD' ? OTHER_RESPONSE.slice(0, -OTHER_BODY.length) : OTHER_RESPONSE)
    }
  }

  /** An engine that waits for more than there is sees the connection end. */
  async #answerOddly(socket: Socket, response: Buffer): Promise<void> {
    const areAnswered = this.#areAnswered
    const index = areAnswered.length - 1
    socket.write(response)
    for (let turns = 0; turns < READING_TURNS; turns++) await turn()
    if (areAnswered[index] !== true) socket.end()
  }
}

const turn = (): Promise<void> => new Promise(resolve => setImmediate(resolve))

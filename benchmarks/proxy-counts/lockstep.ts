import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import http2 from 'node:http2'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises'
import { within } from '../../packages/testkit/src/index.ts'
import { REQUEST_FIELDS } from '../h2/generator.ts'
import { HOST } from '../proxy/waiter-contestant.ts'

/** The protocols of the clients and of the backend. */
export const PROTOCOLS = ['h1-h1', 'h2-h1', 'h2-h2'] as const
export type Protocols = (typeof PROTOCOLS)[number]

/** The requests of one wave. With HTTP/1.1, each has a connection of its own. */
export const CONNECTIONS = 64
/** The number of requests that share one HTTP/2 connection in each wave. */
const STREAMS = 4
/** `node:http2` needs some turns of the event loop to write its frames. */
const WRITING_TURNS = 4
const WAVE_MS_MAX = 120_000
const BODY = 'x'.repeat(100)
const REQUEST = `GET / HTTP/1.1\r\nHost: ${HOST}\r\n\r\n`
const RESPONSE_FIELDS = {
  server: 'bench',
  date: 'Mon, 23 Nov 2026 12:00:00 GMT',
  'content-type': 'text/plain',
  'content-length': BODY.length,
}
const RESPONSE =
  'HTTP/1.1 200 OK\r\nserver: bench\r\ndate: Mon, 23 Nov 2026 12:00:00 GMT\r\ncontent-type: text/plain\r\n' +
  `content-length: ${BODY.length}\r\n\r\n${BODY}`

/**
 * Plays both the clients and the backend of a proxy. The proxy is stopped while 64 requests or 64 responses are written, so
 * it finds all of them in one turn of its event loop, however slow it is and however busy the machine is.
 */
export class Lockstep {
  readonly protocols: Protocols
  readonly #sockets = new Set<{ destroy(): void }>()
  /** Each of these functions sends one request. */
  readonly #clients: (() => void)[] = []
  #server: Server | undefined
  /** Each of these functions sends a response that is due. Outside of waves, the backend answers at once. */
  #held: (() => void)[] | undefined
  #due = 0
  #phase = Promise.withResolvers<void>()

  constructor(protocols: Protocols) {
    this.protocols = protocols
  }

  /** Starts the backend. */
  listen(port: number): void {
    this.#server = this.protocols === 'h2-h2' ? this.#createHttp2Backend() : this.#createHttp1Backend()
    this.#server.listen({ host: '127.0.0.1', port })
  }

  /** Opens the client connections. */
  async connect(port: number): Promise<void> {
    while (this.#clients.length < CONNECTIONS)
      await (this.protocols === 'h1-h1' ? this.#connectHttp1(port) : this.#connectHttp2(port))
  }

  /** Sends so many waves through the proxy with this pid, and returns the number of requests. */
  async run(pid: number, waves: number): Promise<number> {
    for (let wave = 0; wave < waves; wave++) {
      const held: (() => void)[] = []
      this.#held = held
      await this.#send(pid, this.#clients)
      this.#held = undefined
      await this.#send(pid, held)
    }
    return waves * CONNECTIONS
  }

  /**
   * Sends as many requests as `run`, but each only after the answer to the last one. So the proxy has one event in each
   * turn of its event loop, as in calm traffic.
   */
  async runSingly(waves: number): Promise<number> {
    for (let sent = 0; sent < waves * CONNECTIONS; sent++) {
      this.#due = 1
      this.#phase = Promise.withResolvers()
      this.#clients[sent % CONNECTIONS]!()
      await within(this.#phase.promise, 'a request to pass the proxy', { timeoutMs: WAVE_MS_MAX })
    }
    return waves * CONNECTIONS
  }

  close(): void {
    this.#server?.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  #createHttp1Backend(): Server {
    return createServer({ noDelay: true }, socket => {
      this.#read(socket, '\r\n\r\n', request => this.#answer(request.split(' ', 2)[1], () => socket.write(RESPONSE)))
    })
  }

  #createHttp2Backend(): Server {
    return http2
      .createServer()
      .on('session', session => this.#sockets.add(session))
      .on('stream', (stream: http2.ServerHttp2Stream, fields) => {
        stream.on('error', () => undefined)
        this.#answer(fields[':path'], () => {
          stream.respond(RESPONSE_FIELDS)
          stream.end(BODY)
        })
      })
  }

  #answer(path: string | undefined, respond: () => void): void {
    // Health checks do not pass through the router.
    if (this.#held === undefined || path !== '/') respond()
    else {
      this.#held.push(respond)
      this.#arrive()
    }
  }

  async #connectHttp1(port: number): Promise<void> {
    const socket = connect({ host: '127.0.0.1', port, noDelay: true })
    await once(socket, 'connect')
    this.#clients.push(() => socket.write(REQUEST))
    this.#read(socket, BODY, () => this.#arrive())
    socket.on('data', (text: string) => {
      if (/^HTTP\/1.1 (?!200)/.test(text)) this.#phase.reject(new Error(`the proxy answers ${text}`))
    })
  }

  async #connectHttp2(port: number): Promise<void> {
    const session = http2.connect(`http://127.0.0.1:${port}`).on('error', error => this.#phase.reject(error))
    this.#sockets.add(session)
    await once(session, 'connect')
    const request = (): void => {
      session
        .request({ ':authority': HOST, ...REQUEST_FIELDS })
        .on('response', ({ ':status': status }) => {
          if (status !== 200) this.#phase.reject(new Error(`the proxy answers ${status}`))
        })
        .on('error', error => this.#phase.reject(error))
        .on('end', () => this.#arrive())
        .resume()
    }
    for (let count = 0; count < STREAMS; count++) this.#clients.push(request)
  }

  async #send(pid: number, writers: readonly (() => void)[]): Promise<void> {
    process.kill(pid, 'SIGSTOP')
    try {
      await waitUntilStopped(pid)
      this.#due = writers.length
      this.#phase = Promise.withResolvers()
      for (const write of writers) write()
      for (let turn = 0; turn < WRITING_TURNS; turn++) await nextTurn()
    } finally {
      process.kill(pid, 'SIGCONT')
    }
    await within(this.#phase.promise, 'a wave to pass the proxy', { timeoutMs: WAVE_MS_MAX })
  }

  #arrive(): void {
    this.#due -= 1
    if (this.#due === 0) this.#phase.resolve()
  }

  #read(socket: Socket, ending: string, onMessage: (message: string) => void): void {
    let received = ''
    this.#sockets.add(socket)
    socket.on('error', () => undefined).on('close', () => this.#sockets.delete(socket))
    socket.setEncoding('latin1').on('data', (text: string) => {
      received += text
      if (!received.endsWith(ending)) return
      onMessage(received)
      received = ''
    })
  }
}

async function waitUntilStopped(pid: number): Promise<void> {
  for (const until = performance.now() + WAVE_MS_MAX; performance.now() < until; await pause(1))
    if (readFileSync(`/proc/${pid}/stat`, 'latin1').includes(') T ')) return
  throw new Error(`process ${pid} does not stop`)
}

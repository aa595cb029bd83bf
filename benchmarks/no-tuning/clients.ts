import { connect, type Socket } from 'node:net'
import type { Address } from './listen.ts'
import type { Arrival } from './timeline.ts'

const TICK_MS = 2
/** A request that finds this many connections open is not sent, and counts as unsent. */
const CONNECTIONS_MAX = 15_000
/** All connections read into this buffer. */
const buffer = Buffer.alloc(16_384)

export interface Outcome {
  readonly atSeconds: number
  /** A request has `failed` after a status other than 2xx, or a broken connection. Its client has `left` after its last try. */
  readonly kind: 'timely' | 'failed' | 'left' | 'unsent'
  /** The time from the arrival to the outcome, including earlier tries. */
  readonly seconds: number
  /** How long after its arrival the generator got to the request. */
  readonly lagSeconds: number
}

export interface ClientOptions {
  readonly arrivals: readonly Arrival[]
  readonly routers: readonly Address[]
  readonly token: string
  readonly patienceSeconds: number
  readonly retries: number
  /** Returns the seconds since the load began. */
  now(): number
}

interface Try {
  readonly index: number
  readonly retries: number
  readonly lagSeconds: number
  readonly deadline: number
  connection?: Connection | undefined
}

interface Connection {
  readonly socket: Socket
  readonly idle: Connection[]
  received: string
  current?: Try | undefined
}

/** Returns the status of a complete response, and whether its connection closes. */
export function readResponse(text: string): { readonly status: number; readonly closes: boolean } | undefined {
  const headEnd = text.indexOf('\r\n\r\n')
  if (headEnd < 0) return undefined
  const head = text.slice(0, headEnd)
  const length = /\ncontent-length: *(\d+)/i.exec(head)?.[1]
  const isComplete = length === undefined ? text.endsWith('\r\n0\r\n\r\n') : text.length >= headEnd + 4 + Number(length)
  return isComplete ? { status: Number(head.slice(9, 12)), closes: /\nconnection: *close/i.test(head) } : undefined
}

/** Sends each request at its time, whatever became of the earlier ones. The routers take turns. */
export class Clients {
  /** The outcomes so far, in the order in which they became known. */
  readonly outcomes: Outcome[] = []
  arrived = 0
  readonly #options: ClientOptions
  readonly #idleByRouter: Connection[][]
  readonly #connections = new Set<Connection>()
  /** All tries, in the order of their deadlines. */
  readonly #tries: Try[] = []
  #expired = 0

  constructor(options: ClientOptions) {
    this.#options = options
    this.#idleByRouter = options.routers.map(() => [])
  }

  /** Resolves when each request has its outcome. */
  async run(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = setInterval(() => {
      this.#tick()
      if (this.outcomes.length === this.#options.arrivals.length) resolve()
    }, TICK_MS)
    await promise
    clearInterval(timer)
    for (const { socket } of this.#connections) socket.destroy()
  }

  #tick(): void {
    const { arrivals, retries, patienceSeconds } = this.#options
    const now = this.#options.now()
    const deadline = now + patienceSeconds
    while ((this.#tries[this.#expired]?.deadline ?? Infinity) <= now) {
      const expired = this.#tries[this.#expired++]!
      if (expired.connection === undefined) continue
      this.#detach(expired).socket.destroy()
      if (expired.retries > 0) this.#send({ ...expired, retries: expired.retries - 1, deadline })
      else this.#end(expired, 'left')
    }
    while ((arrivals[this.arrived]?.atSeconds ?? Infinity) <= now) {
      const index = this.arrived++
      this.#send({ index, retries, lagSeconds: now - arrivals[index]!.atSeconds, deadline })
    }
  }

  #send(next: Try): void {
    const { routers, token, arrivals } = this.#options
    const router = (next.index + next.retries) % routers.length
    const connection = this.#idleByRouter[router]!.pop() ?? this.#connect(router)
    if (connection === undefined) {
      this.#end(next, 'unsent')
      return
    }
    connection.current = next
    next.connection = connection
    this.#tries.push(next)
    connection.socket.write(`GET /work/${arrivals[next.index]!.size.toFixed(3)} HTTP/1.1\r\nhost: ${token}\r\n\r\n`)
  }

  #connect(router: number): Connection | undefined {
    if (this.#connections.size >= CONNECTIONS_MAX) return undefined
    const callback = (bytes: number): boolean => {
      this.#receive(connection, buffer.toString('latin1', 0, bytes))
      return true
    }
    const { host, port } = this.#options.routers[router]!
    const socket = connect({ host, port, onread: { buffer, callback } })
    const connection: Connection = { socket, idle: this.#idleByRouter[router]!, received: '' }
    this.#connections.add(connection)
    socket.on('error', () => undefined)
    socket.on('close', () => {
      this.#connections.delete(connection)
      const { current, idle } = connection
      if (idle.includes(connection)) idle.splice(idle.indexOf(connection), 1)
      if (current === undefined) return
      this.#detach(current)
      this.#end(current, 'failed')
    })
    return connection
  }

  #receive(connection: Connection, piece: string): void {
    connection.received += piece
    const { current } = connection
    const response = readResponse(connection.received)
    // The next tick ends a try whose answer came too late.
    if (current === undefined || response === undefined || this.#options.now() > current.deadline) return
    this.#detach(current)
    this.#end(current, response.status >= 200 && response.status < 300 ? 'timely' : 'failed')
    if (response.closes) connection.socket.destroy()
    else connection.idle.push(connection)
  }

  #detach(ended: Try): Connection {
    const connection = ended.connection!
    ended.connection = undefined
    connection.current = undefined
    connection.received = ''
    return connection
  }

  #end({ index, lagSeconds }: Try, kind: Outcome['kind']): void {
    const { atSeconds } = this.#options.arrivals[index]!
    this.outcomes.push({ atSeconds, kind, seconds: this.#options.now() - atSeconds, lagSeconds })
  }
}

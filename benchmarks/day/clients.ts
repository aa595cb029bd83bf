import { connect, type Socket } from 'node:net'
import { readResponse } from '../no-tuning/clients.ts'
import { nameOf } from './population.ts'
import type { Arrival } from './traffic.ts'

const TICK_MS = 2
const CONNECTIONS_MAX = 15_000
const PATIENCE_MS = 60_000
/** A router that has refused a connection is left out for this long, as by a load balancer. */
const DOWN_MS = 1_000
/** A service counts as awake if it has answered within this time before a request is sent. */
const AWAKE_MS = 5_000
/** Routers close a connection after 60 s without a request. A busy generator sees the last answer somewhat later. */
const EXPIRING_MS = 59_000
const buffer = Buffer.alloc(16_384)

export interface Outcome extends Arrival {
  readonly isAwake: boolean
  readonly router: number
  /** True if the request was on a connection to the process that the benchmark kills. */
  readonly isOnVictim: boolean
  /** The time from the planned arrival to the outcome, which includes any delay of the generator. */
  readonly waitMs: number
  /** Undefined after the status 200. */
  readonly failure: string | undefined
}

interface Sent {
  readonly arrival: Arrival
  readonly isAwake: boolean
  readonly refusals: number
}

interface Connection {
  readonly socket: Socket
  readonly router: number
  readonly isOnVictim: boolean
  received: string
  answeredAtMs?: number
  current?: Sent | undefined
}

/** Sends each request at its time, whatever became of earlier ones. Only a refused connection is tried again. */
export class Clients {
  readonly #ports: readonly number[]
  readonly #onOutcome: (outcome: Outcome) => void
  readonly #reachesVictim: (router: number) => boolean
  readonly #idle: Connection[][]
  readonly #downUntilMs: number[]
  readonly #connections = new Set<Connection>()
  readonly #answeredAtMs = new Map<number, number>()
  readonly #beganMs = performance.now()
  #turn = 0
  #open = 0

  /** @param reachesVictim returns true if a connection that is opened now leads to the process that is killed */
  constructor(
    ports: readonly number[],
    onOutcome: (outcome: Outcome) => void,
    reachesVictim: (router: number) => boolean = () => false,
  ) {
    this.#reachesVictim = reachesVictim
    this.#ports = ports
    this.#onOutcome = onOutcome
    this.#idle = ports.map(() => [])
    this.#downUntilMs = ports.map(() => 0)
  }

  nowMs(): number {
    return performance.now() - this.#beganMs
  }

  /** Resolves when each request has its outcome. */
  async run(arrivals: Iterator<Arrival, undefined>): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    let next = arrivals.next().value
    const timer = setInterval(() => {
      for (const nowMs = this.nowMs(); next !== undefined && next.atMs <= nowMs; next = arrivals.next().value) {
        const isAwake = nowMs - (this.#answeredAtMs.get(next.token) ?? -Infinity) < AWAKE_MS
        this.#open += 1
        this.#send({ arrival: next, isAwake, refusals: 0 })
      }
      if (next === undefined && this.#open === 0) resolve()
    }, TICK_MS)
    const impatience = setInterval(() => {
      for (const { current, socket } of this.#connections)
        if (current !== undefined && this.nowMs() - current.arrival.atMs > PATIENCE_MS) socket.destroy()
    }, 1_000)
    await promise
    clearInterval(timer)
    clearInterval(impatience)
    for (const { socket } of this.#connections) socket.destroy()
  }

  #send(sent: Sent): void {
    let router = this.#turn++ % this.#ports.length
    if (this.#downUntilMs[router]! > this.nowMs()) router = this.#turn++ % this.#ports.length
    const connection = this.#idle[router]!.pop() ?? this.#connect(router)
    if (connection === undefined) this.#end(sent, { router, isOnVictim: false }, 'too many connections')
    else {
      connection.current = sent
      connection.socket.write(`GET / HTTP/1.1\r\nhost: ${nameOf(sent.arrival.token)}\r\n\r\n`)
    }
  }

  #connect(router: number): Connection | undefined {
    if (this.#connections.size >= CONNECTIONS_MAX && !this.#closeIdle()) return undefined
    const callback = (bytes: number): boolean => {
      this.#receive(connection, buffer.toString('latin1', 0, bytes))
      return true
    }
    const isOnVictim = this.#reachesVictim(router)
    const socket = connect({ host: '127.0.0.1', port: this.#ports[router]!, onread: { buffer, callback } })
    const connection: Connection = { socket, router, isOnVictim, received: '' }
    let isRefused = false
    this.#connections.add(connection)
    socket.on('error', (error: NodeJS.ErrnoException) => {
      isRefused = error.code === 'ECONNREFUSED'
    })
    socket.on('close', () => {
      this.#connections.delete(connection)
      const [{ current }, idle] = [connection, this.#idle[router]!]
      if (idle.includes(connection)) idle.splice(idle.indexOf(connection), 1)
      if (isRefused) this.#downUntilMs[router] = this.nowMs() + DOWN_MS
      if (current === undefined) return
      const idleMs = current.arrival.atMs - (connection.answeredAtMs ?? Infinity)
      if (isRefused && current.refusals < this.#ports.length) this.#send({ ...current, refusals: current.refusals + 1 })
      else this.#end(current, connection, idleMs > EXPIRING_MS ? 'closed at the idle timeout' : 'closed')
    })
    return connection
  }

  /** Makes room for a connection, so that idle ones to other routers do not keep requests from a restarted router. */
  #closeIdle(): boolean {
    const connection = this.#idle.find(idle => idle.length > 0)?.shift()
    connection?.socket.destroy()
    return connection !== undefined && this.#connections.delete(connection)
  }

  #receive(connection: Connection, piece: string): void {
    connection.received += piece
    const { current, router, received } = connection
    const response = readResponse(received)
    if (current === undefined || response === undefined) return
    connection.current = undefined
    connection.received = ''
    connection.answeredAtMs = this.nowMs()
    if (response.status === 200) this.#answeredAtMs.set(current.arrival.token, this.nowMs())
    this.#end(current, connection, response.status === 200 ? undefined : `status ${response.status}`)
    if (response.closes) connection.socket.destroy()
    else this.#idle[router]!.push(connection)
  }

  #end(
    { arrival, isAwake }: Sent,
    { router, isOnVictim }: Pick<Connection, 'router' | 'isOnVictim'>,
    failure: string | undefined,
  ): void {
    const { atMs, token, kind } = arrival
    this.#open -= 1
    this.#onOutcome({ atMs, token, kind, isAwake, router, isOnVictim, failure, waitMs: this.nowMs() - atMs })
  }
}

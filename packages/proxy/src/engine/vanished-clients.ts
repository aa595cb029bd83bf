import type { ClientSocket } from '../sockets/client-socket.ts'
import { readTcpTable, type Unacknowledged, type UnacknowledgedSockets } from '../sockets/tcp-table.ts'
import { WheelTimer } from '../time/timer-wheel.ts'
import type { EngineContext } from './engine-context.ts'

/** A client is disconnected when this many periodic checks in a row find that it has acknowledged no more TCP data. */
const CHECKS_MIN = 3
/**
 * A client that acknowledges no data is disconnected only after at least this many TCP retransmissions, so that a few
 * lost packets never disconnect it.
 */
const ATTEMPTS_MIN = 3

/** The members of a client connection that `VanishedClients` uses to detect a client that has lost its network. */
export interface WatchedClient {
  readonly oldestRequest: object | null
  readonly socket: Pick<ClientSocket, 'remoteAddress' | 'isIpv6Socket' | 'readInode' | 'cutVanished'>
}

interface Suspect extends Unacknowledged {
  readonly checks: number
}

type Context = Pick<EngineContext, 'wheel' | 'log' | 'limits'>

/**
 * Disconnects clients that have lost their network while data sent to them is unacknowledged.
 *
 * TCP keep-alive covers only connections without unacknowledged data. If a response sends heartbeats, Linux retransmits
 * for 15 minutes, and Node cannot set `TCP_USER_TIMEOUT`. So this class reads the kernel's retransmission counters, but
 * only while some request has lasted for a whole check interval. A slow or idle client still sends ACKs, so it stays
 * connected.
 */
export class VanishedClients {
  readonly #context: Context
  readonly #clients: ReadonlySet<WatchedClient>
  readonly #readTable: typeof readTcpTable
  readonly #timer: WheelTimer
  /** The oldest request of each client at the last check. */
  #requests = new WeakSet<object>()
  #suspects = new WeakMap<WatchedClient, Suspect>()
  #isReading = false
  #hasWarned = false

  constructor(context: Context, clients: ReadonlySet<WatchedClient>, readTable: typeof readTcpTable = readTcpTable) {
    this.#context = context
    this.#clients = clients
    this.#readTable = readTable
    this.#timer = new WheelTimer(context.wheel, () => {
      this.start()
      if (!this.#isReading) void this.#check()
    })
  }

  /** Starts the periodic check unless it is already running. */
  start(): void {
    if (!this.#timer.isArmed) this.#timer.arm(this.#context.limits.clientAckCheckMs)
  }

  /** Stops the periodic check. Call it when the last client has disconnected, so that an idle server has no timer. */
  stop(): void {
    this.#timer.release()
  }

  async #check(): Promise<void> {
    const lasting = this.#findLasting()
    const before = this.#suspects
    this.#suspects = new WeakMap()
    this.#isReading = true
    try {
      for (const name of ['tcp', 'tcp6'] as const) {
        const clients = lasting.filter(({ socket }) => socket.isIpv6Socket === (name === 'tcp6'))
        if (clients.length > 0) this.#judge(clients, await this.#readTable(name), before)
      }
    } catch (error) {
      const message = 'cannot read /proc/net/tcp; detecting unreachable clients during a stream will take longer'
      if (!this.#hasWarned) this.#context.log.warn({ error: String(error) }, message)
      this.#hasWarned = true
    } finally {
      this.#isReading = false
    }
  }

  #findLasting(): readonly WatchedClient[] {
    const lasting: WatchedClient[] = []
    const requests = new WeakSet<object>()
    for (const client of this.#clients) {
      const request = client.oldestRequest
      if (request === null) continue
      requests.add(request)
      if (this.#requests.has(request)) lasting.push(client)
    }
    this.#requests = requests
    return lasting
  }

  #judge(
    clients: readonly WatchedClient[],
    table: UnacknowledgedSockets,
    before: WeakMap<WatchedClient, Suspect>,
  ): void {
    if (table.size === 0) return
    for (const client of clients) {
      const { socket } = client
      const row = table.get(socket.readInode() ?? -1)
      if (row === undefined) continue
      const last = before.get(client)
      const isStuck = last !== undefined && row.attempts >= last.attempts && row.queuedBytes >= last.queuedBytes
      const checks = isStuck ? last.checks + 1 : 1
      if (checks < CHECKS_MIN || row.attempts < ATTEMPTS_MIN) {
        this.#suspects.set(client, { ...row, checks })
        continue
      }
      this.#context.log.debug(
        { client: socket.remoteAddress, ...row },
        'disconnected a client that stopped sending ACKs',
      )
      socket.cutVanished()
    }
  }
}

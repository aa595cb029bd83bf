import { randomBytes } from 'node:crypto'
import { createSocket, type RemoteInfo, type Socket } from 'node:dgram'
import { lookup } from 'node:dns'
import { once } from 'node:events'
import { createPrng, IPV4_MAPPED_PREFIX, type Logger, WaiterError, withoutIpv4Mapping } from '@waiter/base'
import {
  type Address,
  type Effect,
  encodePacket,
  encodeStreamMessage,
  Gossip,
  type GossipSettings,
  type GossipStatus,
  MalformedMessage,
  type Member,
  type MemberChange,
  type MemberId,
  parsePacket,
  parseStreamMessage,
  type RowEntry,
} from '../index.ts'
import { formatAddress, splitAddress } from './address.ts'
import { ENVELOPE_BYTES, Envelope, type Refusal, SENT_BYTES_MAX } from './envelope.ts'
import { type ClusterKey, deriveKey, SECRET_BYTES_MIN } from './keys.ts'
import { RateLimit } from './rate-limit.ts'
import { StreamClients } from './stream-clients.ts'
import { StreamServer, type Traffic } from './stream-server.ts'

/** The identity, address and seeds of a member. */
export interface GossipNodeOptions {
  readonly id: MemberId
  /** The address to bind. UDP and TCP use the same port. With port 0 the system chooses one. */
  readonly bind: { readonly host: string; readonly port: number }
  /** The host that other members connect to. Defaults to `bind.host`. */
  readonly advertisedHost?: string
  /** The secrets that all members share. The first signs outgoing packets, and any of them may verify incoming ones. */
  readonly secrets: readonly [string, ...string[]]
  /** The cluster's name. Members of different clusters ignore each other, even if they share a secret. */
  readonly cluster: string
  readonly seeds?: readonly Address[]
  readonly settings?: Partial<GossipSettings>
  readonly log: Logger
  /** Called when the key-value state (row) that another member publishes has changed. */
  readonly onRow?: (id: MemberId) => void
  /** Called if a bug has stopped this member. The log has the details. */
  readonly onFailed?: () => void
  readonly onMember?: (change: MemberChange) => void
}

/** The metrics of the state machine and of the network. */
export interface GossipNodeStatus extends GossipStatus {
  readonly packetsSent: number
  readonly packetsReceived: number
  readonly bytesSent: number
  readonly bytesReceived: number
  readonly packetsRefused: Readonly<Record<Refusal, number>>
  readonly streams: number
  readonly streamFailures: number
  readonly strangers: number
  readonly loopDelayMs: number
  /** The 99th percentile of this member's timer delay over about the last 30 seconds. */
  readonly loopDelayP99Ms: number
}

/**
 * The maximum number of UDP packets per second from one source address. Further packets are dropped unread. Even in a
 * large group, a member sends only about 100 per second.
 */
const PACKETS_PER_SECOND_MAX = 2_000
/** The number of attempts to find a port that is free for both UDP and TCP. */
const PORT_TRIES = 20
/** The minimum interval between two warnings about a member name conflict. */
const COMPLAINT_GAP_MS = 60_000
const TIMER_MS_MAX = 60_000
/** The number of samples kept for `loopDelayP99Ms`. An idle member takes about four per second. */
const DELAYS_KEPT = 128
const P99 = 0.99

/** Runs a `Gossip` member on real sockets and clocks. Packets use UDP, and streams use TLS with a pre-shared key. */
export class GossipNode implements AsyncDisposable {
  readonly id: MemberId
  readonly address: Address
  readonly #options: GossipNodeOptions
  readonly #gossip: Gossip
  readonly #envelope: Envelope
  readonly #udp: Socket
  readonly #server: StreamServer
  readonly #clients: StreamClients
  readonly #rate = new RateLimit(PACKETS_PER_SECOND_MAX)
  readonly #refused: Record<Refusal, number>
  #timer: NodeJS.Timeout | undefined
  #dueAtMs = Number.POSITIVE_INFINITY
  #loopDelayMs = 0
  readonly #delaysMs = new Float64Array(DELAYS_KEPT)
  #delaysCount = 0
  #sent = 0
  #received = 0
  /** Counts the bodies of packets and streams, without network overhead. */
  readonly #traffic: Traffic
  #complainedAtMs = Number.NEGATIVE_INFINITY
  #onLeft: (() => void) | undefined
  #isStopped = false

  /**
   * Binds the sockets and starts to gossip.
   *
   * @throws {WaiterError} `GOSSIP_BAD_OPTIONS`, `GOSSIP_LISTEN`
   */
  static async start(options: GossipNodeOptions): Promise<GossipNode> {
    if (options.secrets.some(secret => Buffer.byteLength(secret) < SECRET_BYTES_MIN)) {
      const message = `Gossip cannot start: a cluster secret has fewer than ${SECRET_BYTES_MIN} bytes and can be guessed.`
      throw new WaiterError(message, { code: 'GOSSIP_BAD_OPTIONS' })
    }
    const [newest, ...older] = options.secrets
    const keys = [
      deriveKey(newest, options.cluster),
      ...older.map(secret => deriveKey(secret, options.cluster)),
    ] as const
    let node: GossipNode | undefined
    const traffic: Traffic = { bytesSent: 0, bytesReceived: 0 }
    const server = new StreamServer(keys, text => node?.answer(text) ?? [], traffic)
    const udp = await bindBoth(options.bind, server)
    node = new GossipNode(options, { keys, udp, server, traffic })
    return node
  }

  private constructor(
    options: GossipNodeOptions,
    parts: {
      readonly keys: readonly [ClusterKey, ...ClusterKey[]]
      readonly udp: Socket
      readonly server: StreamServer
      readonly traffic: Traffic
    },
  ) {
    this.id = options.id
    this.#options = options
    this.#udp = parts.udp
    this.#server = parts.server
    this.#traffic = parts.traffic
    this.#envelope = new Envelope(parts.keys, { nowMs: () => performance.now(), wallMs: Date.now })
    this.#refused = { size: 0, rate: 0, version: 0, key: 0, proof: 0, time: 0, replay: 0, malformed: 0 }
    const nowMs = (): number => performance.now()
    this.#clients = new StreamClients(parts.keys[0], {
      answer: text => this.answer(text),
      onFailed: address => this.#input(gossip => gossip.streamFailed(address)),
      nowMs,
      traffic: parts.traffic,
    })
    this.address = formatAddress(options.advertisedHost ?? options.bind.host, this.#udp.address().port)
    this.#gossip = new Gossip({
      id: options.id,
      address: this.address,
      // The start time is the incarnation number, so a restarted member supersedes its earlier process. If the clock
      // was set back, this member learns the old incarnation from other members and raises its own above it.
      incarnation: Date.now(),
      random: createPrng(randomBytes(4).readUInt32LE()),
      nowMs: nowMs(),
      sharedClockAheadMs: Number(process.hrtime.bigint()) / 1e6 - nowMs(),
      ...(options.seeds === undefined ? {} : { seeds: options.seeds }),
      settings: { ...options.settings, packetBytesMax: SENT_BYTES_MAX - ENVELOPE_BYTES },
    })
    this.#udp.on('message', (packet, from) => this.#receive(packet, from))
    // Send errors are only logged, because the probes detect unreachable hosts.
    this.#udp.on('error', error =>
      this.#options.log.warn({ error: error.message }, 'gossip: could not send a UDP packet'),
    )
    this.#settle()
  }

  members(): Member[] {
    return this.#gossip.members()
  }

  /**
   * Returns the key-value state (row) that a member publishes. Undefined if the member is unknown, dead or has left.
   */
  row(id: MemberId): ReadonlyMap<string, string> | undefined {
    return this.#gossip.row(id, performance.now())
  }

  /** Returns the entries of a member's row whose keys start with `prefix`, with their remaining TTLs. */
  entries(id: MemberId, prefix: string): readonly RowEntry[] {
    return this.#gossip.entries(id, prefix, performance.now())
  }

  /** Publishes an entry to all members. Returns false, and publishes nothing, if it exceeds a limit. */
  set(key: string, value: string, ttlMs?: number): boolean {
    let isTaken = false
    this.#input((gossip, nowMs) => {
      const outcome = gossip.set(key, value, ttlMs === undefined ? { nowMs } : { nowMs, ttlMs })
      isTaken = outcome === 'written' || outcome === 'unchanged'
    })
    return isTaken
  }

  delete(key: string): void {
    this.#input((gossip, nowMs) => gossip.delete(key, nowMs))
  }

  setSeeds(seeds: readonly Address[]): void {
    this.#gossip.setSeeds(seeds)
  }

  status(): GossipNodeStatus {
    return {
      ...this.#gossip.status(),
      packetsSent: this.#sent,
      packetsReceived: this.#received,
      ...this.#traffic,
      packetsRefused: { ...this.#refused },
      streams: this.#clients.size,
      streamFailures: this.#clients.failures,
      strangers: this.#server.strangers,
      loopDelayMs: Math.round(this.#loopDelayMs),
      loopDelayP99Ms: Math.round(this.#loopDelayP99Ms()),
    }
  }

  /** Announces that this member is leaving. Resolves once the others have had time to receive that. */
  async leave(): Promise<void> {
    if (this.#isStopped) return
    const left = Promise.withResolvers<void>()
    this.#onLeft = left.resolve
    this.#input((gossip, nowMs) => gossip.leave(nowMs))
    await left.promise
  }

  /** Stops immediately, without notifying the other members. */
  async stop(): Promise<void> {
    if (this.#isStopped) return
    this.#isStopped = true
    this.#onLeft?.()
    clearTimeout(this.#timer)
    this.#clients.stop()
    const closed = once(this.#udp, 'close')
    this.#udp.close()
    await Promise.all([closed, this.#server.stop()])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  /** Returns the replies to a frame from an authenticated peer. */
  private answer(text: string): readonly string[] {
    if (this.#isStopped) return []
    this.#traffic.bytesReceived += text.length
    const message = parseStreamMessage(text, this.#gossip.settings)
    let replies: string[] = []
    this.#input((gossip, nowMs) => {
      replies = gossip.receiveStream(message, nowMs).map(encodeStreamMessage)
    })
    return replies
  }

  #receive(bytes: Buffer, from: RemoteInfo): void {
    if (this.#isStopped) return
    this.#traffic.bytesReceived += bytes.length
    const opened = this.#rate.admits(from.address, performance.now())
      ? this.#envelope.open(bytes)
      : ({ refusal: 'rate' } as const)
    if ('refusal' in opened) {
      this.#refused[opened.refusal]++
      return
    }
    try {
      const packet = parsePacket(opened.body)
      const sender = formatAddress(withoutIpv4Mapping(from.address), from.port)
      this.#received++
      this.#input((gossip, nowMs) => gossip.receivePacket(packet, sender, nowMs))
    } catch (error) {
      if (!(error instanceof MalformedMessage)) throw error
      this.#refused.malformed++
    }
  }

  #input(what: (gossip: Gossip, nowMs: number) => void): void {
    if (this.#isStopped) return
    try {
      what(this.#gossip, performance.now())
      this.#settle()
    } catch (error) {
      // Stop only the gossip member and log the error. The application can work without gossip, so the process must not
      // exit.
      this.#options.log.error({ err: error }, 'a bug: gossip stopped after an internal error')
      void this.stop()
      this.#options.onFailed?.()
    }
  }

  #tick(): void {
    const nowMs = performance.now()
    // Measure the event loop's delay by how late this timer fired, which needs no extra timer.
    this.#loopDelayMs = Math.max(0, nowMs - this.#dueAtMs)
    this.#gossip.noteLoopDelay(this.#loopDelayMs)
    this.#delaysMs[this.#delaysCount++ % DELAYS_KEPT] = this.#loopDelayMs
    this.#dueAtMs = Number.POSITIVE_INFINITY
    this.#input((gossip, now) => gossip.tick(now))
  }

  #loopDelayP99Ms(): number {
    const sorted = this.#delaysMs.slice(0, Math.min(this.#delaysCount, DELAYS_KEPT)).sort()
    return sorted[Math.ceil(sorted.length * P99) - 1] ?? 0
  }

  #settle(): void {
    for (const effect of this.#gossip.takeEffects()) this.#carryOut(effect)
    if (this.#isStopped) return
    const atMs = this.#gossip.nextAtMs()
    if (atMs === this.#dueAtMs) return
    clearTimeout(this.#timer)
    this.#dueAtMs = atMs
    const inMs = Math.min(TIMER_MS_MAX, Math.max(1, Math.ceil(atMs - performance.now())))
    this.#timer = setTimeout(() => this.#tick(), inMs).unref()
  }

  #carryOut(effect: Effect): void {
    switch (effect.kind) {
      case 'packet': {
        const { host, port } = splitAddress(effect.to)
        this.#sent++
        const sealed = this.#envelope.seal(encodePacket(effect.packet))
        this.#traffic.bytesSent += sealed.length
        this.#udp.send(sealed, port, host, ignoreFailure)
        return
      }
      case 'stream':
        this.#clients.send(effect.to, encodeStreamMessage(effect.message))
        return
      case 'member':
        if (effect.state === 'dead') this.#endStream(effect.id)
        this.#options.onMember?.(effect)
        return
      case 'row':
        this.#options.onRow?.(effect.id)
        return
      case 'nameTaken':
        this.#complain(effect.address)
        return
      case 'hasLeft':
        this.#onLeft?.()
    }
  }

  /**
   * Closes the TCP stream to a member that is dead or has left. If the member came back, it could not be reached over
   * the old connection, and TCP could take a minute to notice that.
   */
  #endStream(id: MemberId): void {
    const member = this.#gossip.members().find(other => other.id === id)
    if (member !== undefined) this.#clients.end(member.address)
  }

  #complain(address: Address): void {
    const nowMs = performance.now()
    if (nowMs - this.#complainedAtMs < COMPLAINT_GAP_MS) return
    this.#complainedAtMs = nowMs
    const { log, id } = this.#options
    log.warn({ id, address }, 'gossip: member name conflict with another process or a stale record')
  }
}

/** Ignores a send error, because the probes detect unreachable members anyway. */
function ignoreFailure(): void {}

/** A socket on `::` serves both families, but sends to an IPv4 address only if that is written as an IPv6 address. */
function createUdpSocket(host: string): Socket {
  if (!host.includes(':')) return createSocket('udp4')
  if (host !== '::') return createSocket('udp6')
  return createSocket({
    type: 'udp6',
    lookup: (name, _family, done) =>
      lookup(name, (error, address, family) => done(error, family === 4 ? IPV4_MAPPED_PREFIX + address : address, 6)),
  })
}

async function bindBoth(bind: GossipNodeOptions['bind'], server: StreamServer): Promise<Socket> {
  let failure: unknown
  for (let tries = 0; tries < (bind.port === 0 ? PORT_TRIES : 1); tries++) {
    const udp = createUdpSocket(bind.host)
    try {
      udp.bind({ address: bind.host, port: bind.port })
      await once(udp, 'listening')
      server.raw.listen(udp.address().port, bind.host)
      await once(server.raw, 'listening')
      return udp
    } catch (error) {
      failure = error
      udp.close()
    }
  }
  const where = formatAddress(bind.host, bind.port)
  const message = `Gossip cannot listen on ${where} for UDP and TCP: ${(failure as Error).message}. Choose another port.`
  throw new WaiterError(message, { code: 'GOSSIP_LISTEN', cause: failure })
}

import type { ClientReadableStream } from '@grpc/grpc-js'
import { Backoff, type BackoffLimits, type Clock, type Logger, type Term } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import type { ClusterServiceClient, MemberAddress, WatchLeaderResponse } from '../generated/waiter/v1/cluster.ts'
import type { RpcClients } from './clients.ts'
import type { ControlLocator } from './control-locator.ts'

/** The delays before a broken watch is reopened. */
const RETRY: BackoffLimits = { firstMs: 20, maxMs: 500 }

/** The current leader, as far as it is known. */
export interface KnownLeader {
  readonly term: Term
  readonly leaderId: string
  readonly address: string
}

export interface ControlDirectoryOptions {
  /** The gRPC addresses of the control nodes, as `host:port`. */
  readonly controls: readonly string[]
  /** Called when the control nodes send the list of their addresses. */
  readonly onMembers?: (members: readonly MemberAddress[], version: number) => void
  readonly clients: Pick<RpcClients, 'cluster'>
  /** Verifies a leader's term (see `confirmTerm`). If it is absent, a leader with a lower term is never followed. */
  readonly confirmTerm?: (address: string) => Promise<Term>
  readonly clock?: Clock
  /** The source of jitter for retries. Defaults to `Math.random`. */
  readonly random?: () => number
  readonly log: Logger
}

/**
 * Finds the leader by watching all control nodes, so that a router learns of a new leader even if the old one hangs.
 *
 * Terms only grow, unless the cluster is restored or bootstrapped again. So a leader of a lower term is followed if it
 * proves that it has a majority now, which a deposed leader cannot. As long as a node of the known term responds, the
 * former cluster still exists and is preferred: one node that has lost its disk and bootstrapped its own cluster must
 * not draw the routers away from the real cluster.
 */
export class ControlDirectory implements ControlLocator {
  readonly #options: Omit<ControlDirectoryOptions, 'controls'>
  readonly #watches = new Map<string, ControlWatch>()
  readonly #listeners = new Set<() => void>()
  #known: KnownLeader | undefined
  #fromLauncher: readonly string[] = []
  #fromCluster: readonly string[] = []
  #clusterVersion = 0
  #restored: KnownLeader | undefined
  #generation = 0
  #isConfirming = false
  #cancelConfirm: () => void = () => undefined
  #isClosed = false

  constructor({ controls, ...options }: ControlDirectoryOptions) {
    this.#options = options
    this.setControls(controls)
  }

  get known(): KnownLeader | undefined {
    return this.#known
  }

  get restored(): KnownLeader | undefined {
    return this.#restored
  }

  get generation(): number {
    return this.#generation
  }

  get hasOthers(): boolean {
    return this.#watches.size > 1
  }

  leader(): string | undefined {
    return this.#known?.address
  }

  any(): string {
    const leader = this.#known?.address
    if (leader !== undefined && this.#isCurrent(this.#watches.get(leader)?.news)) return leader
    for (const [address, watch] of this.#watches) if (this.#isCurrent(watch.news)) return address
    for (const [address, watch] of this.#watches) if (watch.isUp) return address
    // No node is reachable. Return any address: the call to it will fail, and that error reports the problem.
    const [first] = this.#watches.keys()
    return leader ?? first ?? ''
  }

  onLeader(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Replaces the addresses to watch, after a control node has moved or the membership has changed. */
  setControls(controls: readonly string[]): void {
    this.#fromLauncher = controls
    this.#followAll()
  }

  #followAll(): void {
    if (this.#isClosed) return
    const wanted = new Set([...this.#fromLauncher, ...this.#fromCluster])
    for (const [address, watch] of this.#watches) {
      if (wanted.has(address)) continue
      watch.close()
      this.#watches.delete(address)
    }
    for (const address of wanted) {
      if (!this.#watches.has(address)) this.#watches.set(address, this.#watch(address))
    }
  }

  close(): void {
    this.#isClosed = true
    this.#cancelConfirm()
    for (const watch of this.#watches.values()) watch.close()
    this.#watches.clear()
    this.#listeners.clear()
  }

  #watch(address: string): ControlWatch {
    const { clients, clock = systemClock, random = Math.random } = this.#options
    return new ControlWatch(clients.cluster(address), clock, new Backoff(RETRY, random), news =>
      news === undefined ? this.#onLost() : this.#onNews(news),
    )
  }

  #onMembers(members: readonly MemberAddress[], version: number): void {
    this.#clusterVersion = version
    this.#fromCluster = members.map(({ grpc }) => grpc).filter(address => address !== '')
    this.#options.onMembers?.(members, version)
    this.#followAll()
  }

  /** Returns true if a node is connected and its Raft term is at least that of the last known leader. */
  #isCurrent(news: WatchLeaderResponse | undefined): boolean {
    return news !== undefined && news.term >= (this.#known?.term ?? 0)
  }

  #onNews(news: WatchLeaderResponse): void {
    if (news.membersVersion > this.#clusterVersion) this.#onMembers(news.members, news.membersVersion)
    const isSame = this.#known?.term === news.term && this.#known.address === news.address
    if (namesLeader(news) && this.#isCurrent(news) && !isSame) this.#setLeader(news)
    this.#review()
  }

  #onLost(): void {
    this.#generation += 1
    this.#review()
  }

  #setLeader({ term, leaderId, address }: KnownLeader): void {
    this.#known = { term, leaderId, address }
    this.#generation += 1
    this.#options.log.debug({ term, leaderId, address }, 'discovered the leader')
    for (const listener of [...this.#listeners]) listener()
  }

  /**
   * Checks for signs that the cluster was restored from a backup: all connected nodes report a lower Raft term, or an
   * older member list, than this process has already seen.
   */
  #review(): void {
    const all = [...this.#watches.values()].flatMap(({ news }) => news ?? [])
    const current = all.find(news => this.#isCurrent(news) && namesLeader(news) && news.membersVersion > 0)
    if (current !== undefined && all.every(({ membersVersion }) => membersVersion < this.#clusterVersion))
      this.#onMembers(current.members, current.membersVersion)
    const address = this.#findRestored()
    if (address !== undefined && !this.#isConfirming) void this.#confirm(address)
  }

  /**
   * Returns the address of a node that reports a leader, if no connected node has reached the Raft term of the last
   * known leader, as happens after a restore from a backup.
   */
  #findRestored(): string | undefined {
    const watches = [...this.#watches]
    if (watches.some(([, { news }]) => this.#isCurrent(news))) return undefined
    return watches.find(([, { news }]) => news !== undefined && namesLeader(news))?.[0]
  }

  async #confirm(address: string): Promise<void> {
    const { confirmTerm, clock = systemClock, log } = this.#options
    if (confirmTerm === undefined) return
    this.#isConfirming = true
    const known = this.#known
    const term = await confirmTerm(address).catch(() => undefined)
    if (this.#isClosed) return
    const news = this.#watches.get(address)?.news
    if (news !== undefined && news.term === term && known === this.#known && this.#findRestored() === address) {
      const { leaderId } = news
      log.warn(
        { term, knownTerm: known?.term, leaderId },
        'cluster was restored or bootstrapped again; following its new leader',
      )
      this.#restored = { term, leaderId, address: news.address }
      this.#setLeader(news)
      if (news.membersVersion > 0) this.#onMembers(news.members, news.membersVersion)
    }
    this.#cancelConfirm = clock.schedule(RETRY.maxMs, () => {
      this.#isConfirming = false
      this.#review()
    })
  }
}

function namesLeader({ leaderId, address }: WatchLeaderResponse): boolean {
  return leaderId !== '' && address !== ''
}

/** Watches one control node, and reconnects when the stream breaks. */
class ControlWatch {
  readonly #client: ClusterServiceClient
  readonly #clock: Clock
  /** Called with each message, and with undefined when an open connection breaks. */
  readonly #onNews: (news: WatchLeaderResponse | undefined) => void
  #stream: ClientReadableStream<WatchLeaderResponse> | undefined
  readonly #backoff: Backoff
  #cancelRetry: () => void = () => undefined
  #isClosed = false
  /** The node's last message. Undefined if the connection has broken since. */
  news: WatchLeaderResponse | undefined

  constructor(
    client: ClusterServiceClient,
    clock: Clock,
    backoff: Backoff,
    onNews: (news: WatchLeaderResponse | undefined) => void,
  ) {
    this.#client = client
    this.#clock = clock
    this.#backoff = backoff
    this.#onNews = onNews
    this.#open()
  }

  get isUp(): boolean {
    return this.news !== undefined
  }

  close(): void {
    this.#isClosed = true
    this.news = undefined
    this.#cancelRetry()
    this.#stream?.cancel()
    this.#client.close()
  }

  #open(): void {
    const stream = this.#client.watchLeader({})
    this.#stream = stream
    stream.on('data', (news: WatchLeaderResponse) => {
      this.news = news
      this.#backoff.reset()
      if (!this.#isClosed) this.#onNews(news)
    })
    stream.on('error', () => this.#onLost(stream))
    stream.on('end', () => this.#onLost(stream))
  }

  #onLost(stream: ClientReadableStream<WatchLeaderResponse>): void {
    if (stream !== this.#stream || this.#isClosed) return
    this.#stream = undefined
    const wasUp = this.isUp
    this.news = undefined
    this.#cancelRetry = this.#clock.schedule(this.#backoff.nextMs(), () => this.#open())
    if (wasUp) this.#onNews(undefined)
  }
}

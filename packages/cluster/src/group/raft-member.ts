import { hkdfSync } from 'node:crypto'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { type CancelTimer, type Logger, SetClock, WaiterError } from '@waiter/base'
import { repeatOnBeat, systemClock } from '@waiter/base/node'
import {
  type ClusterCalls,
  type ClusterMember,
  type ClusterNode,
  formatAddress,
  type HostAndPort,
  type LeaderNews,
  type MemberAddress,
  type MembersView,
  notLeader,
  parseAddress,
} from '@waiter/protocol'
import { lacks, OLDEST_PEER_RELEASE, summarizeToken } from '@waiter/services'
import { openRaftStore, type RaftStore } from '@waiter/store'
import type { NodeId } from 'raft-ts'
import { createIntervalTicker, openWal, RaftNodeError, TcpTransport } from 'raft-ts/node'
import { AddressBook } from '../decide/address-book.ts'
import { Silence } from '../decide/silence.ts'
import { hastenFirstElection } from './first-election.ts'
import { MemberRecords, toAddress } from './member-records.ts'
import { reserveFileSystem } from './reserve-file-system.ts'
import { TimedDisk } from './timed-disk.ts'

/**
 * The leader sends a heartbeat on every tick (200 ms). An election starts within 600 ms after `leaderSilenceMs` have
 * passed without one (raft-ts, E16), or at once if the leader's process exits (E10). Each tick wakes three processes for
 * about 100 µs, which is half the CPU time of an idle node.
 */
const TICK_MS = 200
/**
 * On a host that is short of CPU, a new leader pauses like the one before, and each takeover adds work. So after terms
 * of less than 30 s, the pause that is tolerated grows to 2.2 s (raft-ts, E12). A leader without a majority then steps
 * down within 4.8 s, or 8.4 s with the longest `leaderSilenceMs`. That is before it would declare other hosts dead.
 */
const ELECTION_BACKOFF = { electionTicksMax: 12, longTermTicks: 150 }
/**
 * A leader of many tokens and services pauses longer, above all while it takes over, and each takeover delays cold starts
 * by seconds. So the pause that is tolerated also grows by a tick for this many records in the store (raft-ts, E13).
 */
const RECORDS_PER_TICK = 2_000
/** A leader that hangs is then replaced within 2.6 s, which is before calls to the store give up. */
const EXTRA_TICKS_MAX = 4
const RAFT = { electionTicks: 3, heartbeatTicks: 1 }
const KEY_BYTES = 32
/** How often this node looks whether its wall clock was set. */
const CLOCK_LOOK_MS = 2_000
/** The timeout of a leadership transfer. Waiting for an election takes about as long. */
const HAND_OVER_MS = 1_000
/**
 * For how many ticks the leader watches to see which members respond. Raft clears its activity flags from time to time,
 * so the watch lasts for several heartbeats.
 */
const LISTEN_LOOKS = RAFT.electionTicks + RAFT.heartbeatTicks + 1

/** Identifies the Raft group and the member that a control process runs. */
export interface RaftStart {
  /** The member's id. It is never reused. */
  readonly id: number
  readonly group: string
  /** The directory of the member's log. No other member uses it. */
  readonly directory: string
  readonly firstMembers: readonly number[]
  readonly firstTerm: number
  /** The next unused member id as far as this host knows: one above the highest id that was ever assigned. */
  readonly nextId: number
}

/** The listen address. Port 0 lets the system choose a port. */
interface Bind extends HostAndPort {
  /** Whether the operator configured the port. If so, a port that is in use is an error, and no other port is tried. */
  readonly isFixed?: boolean
}

export interface RaftMemberOptions {
  readonly nodeId: string
  /** The release of this Waiter. */
  readonly release: string
  readonly raft: RaftStart
  readonly bind: Bind & { readonly advertise: string }
  /** For how long a leader may be silent before it is replaced. */
  readonly leaderSilenceMs: number
  readonly secret: string
  readonly calls: ClusterCalls
  readonly log: Logger
}

/**
 * The part of `ClusterNode` that `RaftMember` implements. `MembershipRequests` implements the calls for joining and
 * leaving.
 */
type MemberNode = Omit<ClusterNode, 'join' | 'announce' | 'leave' | 'members'>

/** This process as a member of the Raft group. It holds the store, the peer addresses and the current leader. */
export class RaftMember implements MemberNode {
  readonly store: RaftStore
  readonly disk: TimedDisk
  readonly release: string
  /** The `host:port` at which other members reach this one. */
  readonly address: string
  readonly #options: RaftMemberOptions
  readonly #transport: TcpTransport
  readonly #listeners = new Set<() => void>()
  readonly #memberListeners = new Set<() => void>()
  /**
   * The peer addresses already given to the Raft transport. They are remembered to skip unchanged ones, because setting
   * an address again would close that peer's connection.
   */
  readonly #transportPeers = new Map<NodeId, string>()
  /** The addresses of all members, and their records in the store. */
  readonly book: AddressBook
  readonly records: MemberRecords
  /** Tracks how long the other members have been unreachable while this node leads. */
  readonly silence: Silence = new Silence()
  /** The Waiter version of each member, as that member reported it when announcing its address to this node. */
  readonly #releases = new Map<NodeId, string>()
  readonly #following: Promise<void>
  readonly #cancelClockLooks: CancelTimer
  #isIntroduced = false
  #campaign: NodeJS.Timeout | undefined

  private constructor(
    options: RaftMemberOptions,
    parts: { store: RaftStore; transport: TcpTransport; book: AddressBook; disk: TimedDisk },
  ) {
    this.#options = options
    this.release = options.release
    this.store = parts.store
    this.#transport = parts.transport
    this.book = parts.book
    this.disk = parts.disk
    this.records = new MemberRecords(parts.store, () => this.#onRecords(), options.log)
    this.#following = this.records.run()
    this.address = formatAddress(options.bind.advertise, parts.transport.port)
    this.store.node.subscribe(event => {
      if (event.kind === 'leaderChanged') this.#notifyLeaderListeners()
    })
    const wallClock = new SetClock(systemClock)
    this.#cancelClockLooks = repeatOnBeat(CLOCK_LOOK_MS, () => {
      if (wallClock.takeJumpMs() !== 0) this.#notifyLeaderListeners()
    })
  }

  /** Opens the Raft log and starts the member with the peers that are known so far. */
  static async open(options: RaftMemberOptions): Promise<RaftMember> {
    const { raft, bind, secret, calls, log } = options
    const disk = new TimedDisk(reserveFileSystem)
    const storage = await openWal({ directory: raft.directory, fileSystem: disk.fileSystem, log })
    const transport = await bindTransport(raft, bind, secret, log)
    const isEmpty = storage.snapshot === undefined && storage.reader.lastIndex() === 0
    const isFounding = isEmpty && raft.firstMembers.includes(raft.id)
    const book = new AddressBook()
    let store: RaftStore | undefined
    // A leader adds nothing, because it notices silent members by this timeout.
    const extraTicks = (): number =>
      store?.node.role === 'follower' ? Math.min(EXTRA_TICKS_MAX, store.size / RECORDS_PER_TICK) : 0
    // The first tick may come right after a heartbeat.
    const silenceTicks = Math.ceil(options.leaderSilenceMs / TICK_MS) + 1
    store = await openRaftStore({
      id: raft.id,
      storage,
      transport,
      summarize: summarizeToken,
      checkpoint: { path: join(raft.directory, 'checkpoint'), writer: `${raft.group} ${options.release}` },
      ...(isFounding ? { bootstrap: raft.firstMembers, bootstrapTerm: raft.firstTerm } : {}),
      raft: { ...RAFT, silenceTicks, electionBackoff: { ...ELECTION_BACKOFF, extraTicks } },
      ticker: createIntervalTicker(TICK_MS),
      forward: async (leader, command, timeoutMs) => {
        const address = book.get(leader)?.grpc
        if (address !== undefined) return await calls.propose(address, command, timeoutMs)
        return { kind: 'failed', mayHaveHappened: false, leader: 0, why: `where member ${leader} is, is not known yet` }
      },
      log,
    })
    return new RaftMember(options, { store, transport, book, disk })
  }

  /** Sets the addresses of this host's members, including this one, and the known addresses of other members. */
  setPeers(members: readonly MemberAddress[]): void {
    this.learn(members)
    if (this.#isIntroduced) return
    this.#isIntroduced = true
    this.#campaign = hastenFirstElection(this.store.node)
  }

  /** Records announced addresses. */
  learn(members: readonly MemberAddress[]): void {
    if (this.book.learn(members)) this.#onBook()
  }

  /**
   * Records the release that a member has announced. While that is too old, the member takes no part in Raft, and its host
   * gets no work.
   *
   * @returns whether this is news
   */
  noteRelease(id: NodeId, release: string): boolean {
    if (this.#releases.get(id) === release) return false
    const wasOutdated = this.#isOutdated(id)
    this.#releases.set(id, release)
    this.#transport.setBarred(id, this.#isOutdated(id))
    if (wasOutdated !== this.#isOutdated(id)) this.#onBook()
    return true
  }

  #isOutdated(id: NodeId): boolean {
    return lacks(this.#releases.get(id) ?? '', OLDEST_PEER_RELEASE)
  }

  /** Calls the listener when members join, leave or change their address. @returns a function that unsubscribes */
  onMembersChange(listener: () => void): () => void {
    this.#memberListeners.add(listener)
    return () => this.#memberListeners.delete(listener)
  }

  leaderNews(): LeaderNews {
    const { node } = this.store
    const term = node.status().hardState.term
    const leader = this.book.get(node.leader)
    const where = { members: this.records.version === 0 ? [] : this.book.all, membersVersion: this.records.version }
    return leader === undefined
      ? { term, leaderId: '', address: '', ...where }
      : { term, leaderId: leader.nodeId, address: leader.grpc, ...where }
  }

  /** The listener is also called when the wall clock was set, so that other nodes compare it with theirs again. */
  onLeaderNews(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  async propose(command: Uint8Array, timeoutMs: number): ReturnType<ClusterNode['propose']> {
    return await this.store.propose(command, timeoutMs)
  }

  /** Returns the ids of all voters and learners, also those of a change that is under way. */
  listIds(): readonly NodeId[] {
    const { voters, votersOutgoing, learners, learnersNext } = this.store.node.conf
    return [...new Set([...voters, ...votersOutgoing, ...learners, ...learnersNext])]
  }

  /** Returns the host and address of each member. Unknown values are empty strings. */
  places(): readonly { readonly hostId: string; readonly address: string }[] {
    return this.listIds().map(id => {
      const { hostId = '', grpc: address = '' } = this.book.get(id) ?? {}
      return { hostId, address: this.#isOutdated(id) ? '' : address }
    })
  }

  /** Returns the name, host and address of each voter. Unknown values are empty strings. */
  listVoters(): readonly Pick<MemberAddress, 'nodeId' | 'hostId' | 'grpc'>[] {
    return this.store.node.conf.voters.map(id => this.book.get(id) ?? { nodeId: '', hostId: '', grpc: '' })
  }

  /** Returns the hosts whose control nodes are all leaving. */
  leavingHosts(): readonly string[] {
    const byHost = Map.groupBy(this.records.all, ({ record }) => record.host)
    return [...byHost].flatMap(([host, all]) => (all.every(({ record }) => record.state === 'leaving') ? [host] : []))
  }

  /** Lists the members with their releases. Unlike `members`, it asks no other node. */
  listReleases(): readonly { readonly nodeId: string; readonly release: string }[] {
    const { voters, votersOutgoing, learners } = this.store.node.conf
    return [...voters, ...votersOutgoing, ...learners].map(id => ({
      nodeId: this.book.get(id)?.nodeId ?? '',
      release: this.#releaseOf(id),
    }))
  }

  #releaseOf(id: NodeId): string {
    if (id === this.store.node.id) return this.release
    return this.#releases.get(id) ?? this.records.get(id)?.record.release ?? ''
  }

  async members(): Promise<Omit<MembersView, 'hosts' | 'routers'>> {
    const { node } = this.store
    const reachable = await this.findReachable()
    const nowMs = performance.now()
    const { hardState, progress, applied } = node.status()
    const { term, leaderId } = this.leaderNews()
    const { voters, votersOutgoing } = node.conf
    const ids = this.listIds().toSorted((a, b) => a - b)
    const members = ids.map((id): ClusterMember => {
      const known = progress.find(row => row.id === id)
      return {
        id,
        nodeId: this.book.get(id)?.nodeId ?? '',
        hostId: this.book.get(id)?.hostId ?? '',
        address: this.book.get(id)?.grpc ?? '',
        role: voters.includes(id) ? 'voter' : votersOutgoing.includes(id) ? 'leaving' : 'learner',
        leads: id === node.leader,
        matchIndex: known?.match ?? 0,
        active: known !== undefined && reachable.has(id),
        release: this.#releaseOf(id),
        silentMs: known === undefined || reachable.has(id) ? 0 : Math.round(this.silence.ofMember(id, nowMs)),
        isLeaving: this.records.get(id)?.record.state === 'leaving',
      }
    })
    const { nodeId } = this.#options
    return { nodeId, term, leaderId, members, commitIndex: hardState.commit, appliedIndex: applied }
  }

  /**
   * Returns the members that this leader can reach, including itself. It polls, because Raft resets the activity flags
   * at each election timeout.
   */
  async findReachable(): Promise<ReadonlySet<NodeId>> {
    const { node } = this.store
    const reachable = new Set<NodeId>([node.id])
    for (let look = 0; look < LISTEN_LOOKS; look++) {
      const { progress } = node.status()
      for (const { id, isRecentlyActive } of progress) if (isRecentlyActive) reachable.add(id)
      if (progress.every(({ id }) => reachable.has(id))) break
      await delay(TICK_MS)
    }
    return reachable
  }

  async transferLeader(nodeId: string): Promise<void> {
    const { node } = this.store
    if (node.role !== 'leader') throw notLeader(this.leaderNews().leaderId)
    const target = this.book.all.find(peer => peer.nodeId === nodeId && node.conf.voters.includes(peer.id))
    if (target === undefined)
      throw new WaiterError(`${nodeId} is no voting control node; see /cluster/members`, {
        code: 'WTR_NO_SUCH_MEMBER',
        status: 404,
      })
    const TRANSFER_MS = 3_000
    try {
      await node.transferLeader(target.id, { timeoutMs: TRANSFER_MS })
    } catch (error) {
      if (!(error instanceof RaftNodeError)) throw error
      throw new WaiterError(`${nodeId} did not take the leadership over: ${error.message}`, {
        code: 'WTR_NOT_TRANSFERRED',
        status: 503,
        retryable: true,
        cause: error,
      })
    }
  }

  /**
   * Transfers leadership to a voter on another host before this node stops, which avoids an election timeout.
   *
   * @returns whether another node is now the leader
   */
  async handOver(): Promise<boolean> {
    const { node } = this.store
    const own = this.#options.raft.id
    if (node.role !== 'leader') return false
    const hostId = this.book.get(own)?.hostId
    const heirs = node
      .status()
      .progress.filter(({ id, isRecentlyActive }) => id !== own && isRecentlyActive && node.conf.voters.includes(id))
      .filter(({ id }) => this.book.get(id)?.hostId !== hostId)
    const heir = heirs.toSorted((a, b) => b.match - a.match)[0]
    if (heir === undefined) return false
    try {
      await node.transferLeader(heir.id, { timeoutMs: HAND_OVER_MS })
      return true
    } catch (error) {
      this.#options.log.info(
        { err: error, heir: heir.id },
        'could not transfer leadership; stopping without a successor',
      )
      return false
    }
  }

  async close(): Promise<void> {
    clearInterval(this.#campaign)
    this.#cancelClockLooks()
    this.records.stop()
    await this.store.close()
    await this.#following
  }

  #onRecords(): void {
    this.book.setRecorded(this.records.all.map(toAddress))
    for (const id of this.#releases.keys()) if (this.records.get(id) === undefined) this.#releases.delete(id)
    this.#onBook()
  }

  #onBook(): void {
    for (const { id, raft } of this.book.all) {
      if (id === this.#options.raft.id || raft === '' || this.#transportPeers.get(id) === raft) continue
      this.#transportPeers.set(id, raft)
      const address = parseAddress(raft)
      if (address !== undefined) this.#transport.setPeer(id, address)
    }
    for (const listener of [...this.#memberListeners]) listener()
    this.#notifyLeaderListeners()
  }

  #notifyLeaderListeners(): void {
    for (const listener of [...this.#listeners]) listener()
  }
}

/**
 * Binds the Raft port. If the port from the previous run is taken, another one is used, unless the operator configured
 * that port.
 */
async function bindTransport(raft: RaftStart, bind: Bind, secret: string, log: Logger): Promise<TcpTransport> {
  const key = Buffer.from(hkdfSync('sha256', secret, 'waiter', 'raft-transport v1', KEY_BYTES))
  const open = async (port: number): Promise<TcpTransport> => {
    const transport = new TcpTransport({
      id: raft.id,
      group: raft.group,
      security: { kind: 'sharedKey', key },
      listen: { host: bind.host, port },
      log,
    })
    await transport.listen()
    return transport
  }
  if (bind.port === 0) return await open(0)
  try {
    return await open(bind.port)
  } catch (error) {
    if (bind.isFixed === true) throw portTaken(bind, error)
    log.warn({ err: error, port: bind.port }, 'the previous port is in use; listening on another port')
    return await open(0)
  }
}

function portTaken({ host, port }: Bind, cause: unknown): WaiterError {
  return new WaiterError(
    `cannot listen for control nodes on ${formatAddress(host, port)}: is the port in use, and the address ours? Choose ` +
      'others with cluster-config.port and cluster-config.host',
    { code: 'WTR_LISTEN_FAILED', cause },
  )
}

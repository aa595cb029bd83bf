import { assert, type Prng } from '@waiter/base'
import { createToBeat, type ToBeat } from './beat.ts'
import { BroadcastQueue } from './broadcast-queue.ts'
import { jittered, sample } from './chance.ts'
import { LocalHealth } from './local-health.ts'
import { type Address, type Claim, isPresent, type Member, type MemberId } from './member.ts'
import { Membership, type MembershipContext } from './membership.ts'
import type { Effect, Packet, PacketBody, StreamMessage } from './message.ts'
import { claimBytes, encodePacket } from './packet-codec.ts'
import { isAddress, isMemberId } from './parse.ts'
import { Prober } from './prober.ts'
import { RowMap, type WriteOutcome } from './rows/row-map.ts'
import { RowSpreader } from './rows/row-spreader.ts'
import type { RowEntry } from './rows/row-types.ts'
import { RULES, type Rules } from './rules.ts'
import { DEFAULT_SETTINGS, type GossipSettings, pushPullInterval, retransmitLimit } from './settings.ts'

/** The identity and the initial state of this process. */
export interface GossipOptions {
  readonly id: MemberId
  /** The address at which other members reach this one. */
  readonly address: Address
  /**
   * Must be higher than that of any earlier process with this id, and never 0. Use the start time in epoch
   * milliseconds.
   */
  readonly incarnation: number
  readonly random: Prng
  readonly nowMs: number
  /**
   * Addresses of other members to contact when joining. They are also used to reconnect the group after a network
   * partition (S2), so they should include most members.
   */
  readonly seeds?: readonly Address[]
  readonly settings?: Partial<GossipSettings>
  readonly rules?: Rules
  /**
   * P7: how far a clock that the members on one machine share is ahead of `nowMs`. If it is given, their periodic jobs
   * fall on the same moments, so that an idle machine wakes less often.
   */
  readonly sharedClockAheadMs?: number
}

/** The counters and gauges of a member, for metrics. */
export interface GossipStatus {
  readonly localHealth: number
  readonly incarnation: number
  readonly suspicions: number
  readonly refutations: number
  readonly probeFailures: number
  readonly queued: number
  readonly viewHash: number
  readonly rowsHash: number
  readonly rowGaps: number
  readonly rowsRefused: number
  readonly viewMismatches: number
}

/** The interval at which a member without peers retries the seeds. */
const JOIN_RETRY_MS = 1_000
/**
 * D7: the minimum interval between the full state exchanges that start because a peer's hash of the membership differs
 * from ours.
 */
const MISMATCH_SYNC_GAP_MS = 2_000
/**
 * S3: when a member that was declared dead responds, a network partition may have healed, and the member is contacted
 * again after this delay. The delay gives the other members on its side time to announce that they are alive too.
 */
const HEAL_FOLLOW_UP_MS = 1_000
/**
 * S2: in each `healIntervalMs`, about this many members of the group contact a seed or a member that was declared dead,
 * in case a network partition has ended.
 */
const HEALERS_WANTED = 3
/**
 * How many members that were declared dead are contacted in each attempt to heal a network partition. Several are
 * tried, because many of them have really exited and will not answer.
 */
const HEAL_TARGETS = 3
const REAP_CHECK_MS = 5_000
/** M8: the maximum number of gossip rounds that announce a departure. A small group needs fewer. */
const LEAVE_ROUNDS_MAX = 5

/**
 * One member of a gossip group, as a deterministic state machine. Pass it the time, packets and stream messages,
 * perform the effects from `takeEffects`, and call `tick` no later than `nextAtMs`.
 */
export class Gossip {
  readonly settings: GossipSettings
  readonly id: MemberId
  readonly address: Address
  readonly #random: Prng
  readonly #rules: Rules
  readonly #toBeat: ToBeat
  readonly #health: LocalHealth
  readonly #queue = new BroadcastQueue()
  readonly #membership: Membership
  readonly #prober: Prober
  readonly #rows: RowMap
  readonly #spreader: RowSpreader
  #seeds: readonly Address[]
  #lastMs: number
  #effects: Effect[] = []
  #nextGossipAtMs = 0
  #nextPushPullAtMs: number
  #nextHealAtMs: number
  #healFirst: Address | undefined
  #nextSweepAtMs: number
  #mismatchSyncAtMs = 0
  #leaveRoundsLeft = LEAVE_ROUNDS_MAX
  #viewMismatches = 0

  constructor(options: GossipOptions) {
    assert(isMemberId(options.id), `a member id is 1 to 128 printable ASCII characters, not ${options.id}`)
    assert(isAddress(options.address), `a member's address is host:port, not ${options.address}`)
    assert(Number.isSafeInteger(options.incarnation) && options.incarnation > 0, 'an incarnation is above 0')
    const settings = { ...DEFAULT_SETTINGS, ...options.settings }
    const { id, address, incarnation, random, nowMs, rules = RULES } = options
    this.settings = settings
    this.id = id
    this.address = address
    this.#random = random
    this.#rules = rules
    this.#toBeat = createToBeat(settings.probeIntervalMs, options.sharedClockAheadMs)
    this.#health = new LocalHealth(settings)
    const context: MembershipContext = {
      self: { id, address, incarnation },
      settings,
      rules,
      health: this.#health,
      queue: this.#queue,
      emit: effect => this.#emit(effect),
    }
    this.#membership = new Membership(context)
    this.#prober = new Prober(context, this.#membership, {
      random,
      nowMs,
      toBeat: this.#toBeat,
      send: (...args) => this.#send(...args),
      sync: to => this.#sync(to),
    })
    this.#rows = new RowMap({ self: id, generation: incarnation, limits: settings, random, rules })
    this.#spreader = new RowSpreader(
      { self: id, settings, random, onRow: owner => this.#emit({ kind: 'row', id: owner }) },
      this.#rows,
    )
    this.#seeds = options.seeds ?? []
    this.#lastMs = nowMs
    this.#nextPushPullAtMs = nowMs + random.next() * settings.pushPullIntervalMs
    this.#nextHealAtMs = nowMs
    this.#nextSweepAtMs = nowMs + REAP_CHECK_MS
    this.#queue.push(this.#membership.selfClaim())
  }

  /** Returns the time at which `tick` must be called next. */
  nextAtMs(): number {
    const isLeaving = this.#membership.hasLeft && this.#leaveRoundsLeft > 0
    const hasNews = isLeaving || (this.#queue.size > 0 && this.#membership.table.size > 0)
    const gossipAtMs = hasNews ? this.#nextGossipAtMs : Number.POSITIVE_INFINITY
    const at = Math.min(
      this.#prober.nextAtMs,
      this.#membership.nextAtMs,
      gossipAtMs,
      this.#nextPushPullAtMs,
      this.#nextHealAtMs,
      this.#nextSweepAtMs,
      this.#spreader.nextAtMs,
    )
    // Never return a time before the last input. The next `tick` would seem to be late, which H3 would mistake for a
    // pause of this process.
    return Math.max(at, this.#lastMs)
  }

  tick(nowMs: number): void {
    this.#noticeTime(nowMs)
    this.#prober.tick(nowMs)
    this.#membership.tick(nowMs)
    if (nowMs >= this.#nextSweepAtMs) this.#sweep(nowMs)
    if (nowMs >= this.#nextGossipAtMs) this.#gossip(nowMs)
    if (nowMs >= this.#spreader.nextAtMs)
      for (const effect of this.#spreader.spread(this.#membership.table.present(), nowMs)) this.#emit(effect)
    if (nowMs >= this.#nextPushPullAtMs) this.#pushPull(nowMs)
    if (nowMs >= this.#nextHealAtMs) this.#heal(nowMs)
  }

  /** @param from the packet's source address, to which replies are sent */
  receivePacket(packet: Packet, from: Address, nowMs: number): void {
    this.#noticeTime(nowMs)
    for (const claim of packet.claims) this.#membership.apply(claim, nowMs)
    switch (packet.kind) {
      case 'ping':
        if (packet.to !== this.id) break
        this.#compareViews(packet.view, packet.from, nowMs)
        this.#send(from, { kind: 'ack', sequence: packet.sequence, view: this.#membership.viewHash() })
        break
      case 'ack':
        this.#prober.onAck(packet.sequence, nowMs)
        this.#compareViews(packet.view, packet.from, nowMs)
        break
      case 'nack':
        this.#prober.onNack(packet.sequence)
        break
      case 'pingReq':
        this.#prober.onRequest(packet, from, nowMs)
        break
      case 'gossip':
    }
  }

  /** Handles a stream message, and returns the replies to send on the same stream. */
  receiveStream(message: StreamMessage, nowMs: number): StreamMessage[] {
    this.#noticeTime(nowMs)
    switch (message.kind) {
      case 'sync':
        return this.#receiveSync(message, nowMs)
      case 'rows':
        return this.#spreader.receive(message, id => isPresent(this.#membership.table.get(id)?.state ?? 'dead'), nowMs)
      case 'want':
        return this.#spreader.answerWant(message.from, message.digest, nowMs)
      case 'ping':
        return message.to === this.id ? [{ kind: 'pong', from: this.id, sequence: message.sequence }] : []
      case 'pong':
        this.#prober.onAck(message.sequence, nowMs)
        return []
    }
  }

  /** D5: reports that the stream to a member has failed, so that its last messages may be lost. */
  streamFailed(address: Address): void {
    const member = this.#membership.table.byAddress(address)
    if (member !== undefined) this.#spreader.forget(member.id)
  }

  setSeeds(seeds: readonly Address[]): void {
    this.#seeds = seeds
  }

  /**
   * H2: adds the event loop's delay to this member's health score, so that an overloaded member is slower to suspect
   * others.
   */
  noteLoopDelay(delayMs: number): void {
    this.#health.noteLoopDelay(delayMs)
  }

  /**
   * Writes an entry of this member's row (the key-value state that it publishes). The entry reaches all members within
   * a few gossip rounds.
   */
  set(key: string, value: string, when: { readonly nowMs: number; readonly ttlMs?: number }): WriteOutcome {
    this.#noticeTime(when.nowMs)
    const outcome = this.#rows.set(key, value, when)
    if (outcome === 'written') this.#spreader.isDirty = true
    return outcome
  }

  delete(key: string, nowMs: number): void {
    this.#noticeTime(nowMs)
    if (this.#rows.delete(key, nowMs)) this.#spreader.isDirty = true
  }

  /**
   * M8: announces that this member is leaving. The `hasLeft` effect follows once the announcement has had time to
   * spread.
   */
  leave(nowMs: number): void {
    this.#noticeTime(nowMs)
    const others = this.#membership.presentCount - 1
    // Enough rounds to reach every member once, plus one round for lost packets.
    this.#leaveRoundsLeft = Math.min(LEAVE_ROUNDS_MAX, 1 + Math.ceil(others / this.settings.gossipFanOut))
    this.#membership.leave()
  }

  /** Returns all other members, including dead ones until they are reaped. */
  members(): Member[] {
    return [...this.#membership.table.all()]
  }

  /** Returns the key-value state (row) that a member publishes, or undefined if the member is dead (SPEC.md, R5). */
  row(id: MemberId, nowMs: number): ReadonlyMap<string, string> | undefined {
    if (id !== this.id && !isPresent(this.#membership.table.get(id)?.state ?? 'dead')) return undefined
    return this.#rows.values(id, nowMs)
  }

  /** Returns the entries of a member's row whose keys start with `prefix`, with their remaining TTLs. */
  entries(id: MemberId, prefix: string, nowMs: number): readonly RowEntry[] {
    if (id !== this.id && !isPresent(this.#membership.table.get(id)?.state ?? 'dead')) return []
    return this.#rows.entries(id, prefix, nowMs)
  }

  /** Returns the known generation and version of a row, for tests and displays. */
  rowPosition(id: MemberId): { readonly generation: number; readonly version: number } | undefined {
    return this.#rows.position(id)
  }

  takeEffects(): readonly Effect[] {
    const effects = this.#effects
    this.#effects = []
    return effects
  }

  status(): GossipStatus {
    return {
      localHealth: this.#health.score,
      incarnation: this.#membership.incarnation,
      suspicions: this.#membership.suspicionCount,
      refutations: this.#membership.refutations,
      probeFailures: this.#prober.failures,
      queued: this.#queue.size,
      viewHash: this.#membership.viewHash(),
      rowsHash: this.#rows.hash(),
      rowGaps: this.#spreader.gaps,
      rowsRefused: this.#spreader.refused,
      viewMismatches: this.#viewMismatches,
    }
  }

  /**
   * H3: detects that this process was paused (stopped, or its event loop blocked), and extends the timeouts of other
   * members by that time.
   */
  #noticeTime(nowMs: number): void {
    const lateMs = nowMs - this.nextAtMs()
    this.#lastMs = nowMs
    if (lateMs <= this.settings.stallMs || !this.#rules.forgivesOwnAbsence()) return
    this.#health.worsen(1)
    this.#prober.abandon(nowMs)
    this.#membership.postponeSuspicions(lateMs)
  }

  #receiveSync(message: Extract<StreamMessage, { kind: 'sync' }>, nowMs: number): StreamMessage[] {
    const sender = this.#membership.table.get(message.from)
    if (sender !== undefined && !isPresent(sender.state) && this.#rules.heals()) {
      this.#healFirst = sender.address
      this.#nextHealAtMs = Math.min(this.#nextHealAtMs, nowMs + HEAL_FOLLOW_UP_MS)
    }
    this.#membership.applyAll(message.claims, message.from, nowMs)
    const rows = this.#spreader.answer(message.from, message.digest, nowMs)
    return message.isReply ? rows : [this.#syncMessage(true), ...rows]
  }

  #syncMessage(isReply: boolean): StreamMessage {
    const membership = this.#membership
    const claims: Claim[] = [membership.selfClaim()]
    for (const member of membership.table.all()) claims.push(membership.claimOf(member))
    return { kind: 'sync', from: this.id, isReply, claims, digest: this.#rows.digest() }
  }

  /**
   * D7: starts a full state exchange with a peer whose hash of the member list differs from ours. It does so only if no
   * update is waiting to be sent, because the difference then means that an update was lost.
   */
  #compareViews(view: number, from: MemberId, nowMs: number): void {
    if (view === this.#membership.viewHash() || this.#queue.size > 0) return
    const member = this.#membership.table.get(from)
    if (member === undefined || nowMs < this.#mismatchSyncAtMs) return
    this.#viewMismatches++
    this.#mismatchSyncAtMs = nowMs + MISMATCH_SYNC_GAP_MS
    this.#sync(member.address)
  }

  #sync(to: Address): void {
    this.#emit({ kind: 'stream', to, message: this.#syncMessage(false) })
  }

  /**
   * B1–B4: sends membership updates to a few members. Those recently declared dead are included, so that they can
   * object if they are in fact alive.
   */
  #gossip(nowMs: number): void {
    const { settings } = this
    if (this.#membership.hasLeft && this.#leaveRoundsLeft > 0) {
      this.#leaveRoundsLeft--
      if (this.#leaveRoundsLeft === 0) this.#emit({ kind: 'hasLeft' })
    }
    this.#nextGossipAtMs = nowMs + settings.gossipIntervalMs
    if (this.#queue.size === 0) return
    const audience = this.members().filter(
      ({ state, sinceMs }) => isPresent(state) || (state === 'dead' && sinceMs + settings.gossipToDeadMs > nowMs),
    )
    if (audience.length === 0) this.#queue.clear()
    for (const { address } of sample(audience, settings.gossipFanOut, this.#random)) {
      if (this.#queue.size > 0) this.#send(address, { kind: 'gossip' })
    }
  }

  /** D6: starts a periodic full exchange with a random member. */
  #pushPull(nowMs: number): void {
    const interval = pushPullInterval(this.settings, this.#membership.presentCount)
    this.#nextPushPullAtMs = this.#toBeat(nowMs + jittered(interval, this.#random), nowMs)
    const [peer] = sample(this.#membership.table.present(), 1, this.#random)
    if (peer !== undefined && !this.#membership.hasLeft) this.#sync(peer.address)
  }

  /**
   * S1, S2: reconnects the group after a network partition. A member without peers contacts a seed address. In a group,
   * a few members contact seeds or members that were declared dead.
   */
  #heal(nowMs: number): void {
    const { healIntervalMs } = this.settings
    const present = this.#membership.presentCount
    const isAlone = present === 1
    const intervalMs = isAlone ? Math.min(JOIN_RETRY_MS, healIntervalMs) : healIntervalMs
    this.#nextHealAtMs = this.#toBeat(nowMs + jittered(intervalMs, this.#random), nowMs)
    const first = this.#healFirst
    this.#healFirst = undefined
    if (this.#membership.hasLeft || (!isAlone && !this.#rules.heals())) return
    const isMyTurn = this.#random.next() < HEALERS_WANTED / present
    const targets = first === undefined ? (isMyTurn ? this.#someMissing() : []) : [first]
    for (const target of targets) this.#sync(target)
  }

  #someMissing(): Address[] {
    const reached = new Set(this.#membership.table.present().map(({ address }) => address))
    const lost = this.members().filter(({ state }) => state === 'dead')
    const candidates = new Set([...this.#seeds, ...lost.map(({ address }) => address)])
    const missing = [...candidates].filter(address => address !== this.address && !reached.has(address))
    return sample(missing, HEAL_TARGETS, this.#random)
  }

  #sweep(nowMs: number): void {
    this.#nextSweepAtMs = this.#toBeat(nowMs + REAP_CHECK_MS, nowMs)
    const before = this.#rows.own.version
    this.#rows.sweep(nowMs)
    if (this.#rows.own.version !== before) this.#spreader.isDirty = true
    this.#membership.reap(nowMs)
  }

  /** B2: sends a packet, and fills its remaining space with the most urgent updates. */
  #send(to: Address, body: PacketBody, first?: Claim): void {
    const bare = { ...body, from: this.id, claims: first === undefined ? [] : [first] } as Packet
    if (this.#queue.size === 0 && body.kind !== 'gossip') {
      this.#emit({ kind: 'packet', to, packet: bare })
      return
    }
    const limit = retransmitLimit(this.settings, this.#membership.presentCount)
    const claims = this.#queue.take({
      bytes: this.settings.packetBytesMax - encodePacket(bare).length,
      sizeOf: claimBytes,
      limit: this.#rules.sendsLimited() ? limit : Number.POSITIVE_INFINITY,
    })
    if (body.kind === 'gossip' && claims.length === 0) return
    this.#emit({ kind: 'packet', to, packet: { ...bare, claims: [...bare.claims, ...claims] } })
  }

  /**
   * Handles a new member: sends it our row of state (D1), and requests its row if we refused that while the member was
   * still unknown (D8).
   */
  #greet(id: MemberId): void {
    this.#spreader.isDirty = true
    const message = this.#spreader.wantRefused(id)
    const member = this.#membership.table.get(id)
    if (message !== undefined && member !== undefined) this.#emit({ kind: 'stream', to: member.address, message })
  }

  #emit(effect: Effect): void {
    this.#effects.push(effect)
    if (effect.kind !== 'member') return
    const { id, state } = effect
    // Send our published state (row) to a new member, and discard what is stored for members that are gone.
    if (state === 'alive') this.#greet(id)
    else if (state === 'dead' || state === 'left') this.#spreader.forget(id)
    else if (state === 'reaped') this.#rows.drop(id)
  }
}

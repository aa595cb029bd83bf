import type { Prng } from '@waiter/base'
import { sample } from '../chance.ts'
import type { Member, MemberId } from '../member.ts'
import type { Effect, StreamMessage } from '../message.ts'
import type { GossipSettings } from '../settings.ts'
import { deltaBytes } from './row.ts'
import type { RowMap } from './row-map.ts'
import type { Digest, RowDelta, RowPosition } from './row-types.ts'

/**
 * The target size of a message that carries members' published state (rows). Rows beyond this size go into the next
 * message.
 */
const MESSAGE_BYTES_WANTED = 262_144
const ROW_OVERHEAD_BYTES = 128
/**
 * The maximum number of unknown members whose ids are remembered. When many members join at once, a member's published
 * state (row) may arrive before the news that it has joined. The row is then refused, and requested again once the
 * member is known.
 */
const STRANGERS_MAX = 1_024

export interface RowSpreaderOptions {
  readonly self: MemberId
  readonly settings: GossipSettings
  readonly random: Prng
  /** Called when another member's row has changed. */
  readonly onRow: (id: MemberId) => void
}

/** D1–D5, D8: sends rows to peers that lack them, and requests missing versions after a gap. */
export class RowSpreader {
  readonly #options: RowSpreaderOptions
  readonly #rows: RowMap
  /** For each peer, the generation and version of every member's row that the peer is known to have. */
  readonly #knownBy = new Map<MemberId, Map<MemberId, RowPosition>>()
  /**
   * The members whose rows were refused because the member was still unknown. Each row is requested once its owner is
   * known.
   */
  readonly #strangers = new Set<MemberId>()
  isDirty = false
  #nextAtMs = 0
  gaps = 0
  refused = 0

  constructor(options: RowSpreaderOptions, rows: RowMap) {
    this.#options = options
    this.#rows = rows
  }

  get nextAtMs(): number {
    return this.isDirty ? this.#nextAtMs : Number.POSITIVE_INFINITY
  }

  /** D1: in a small group, sends this member's row to all peers. In a large one, sends all rows to a few peers. */
  spread(peers: readonly Member[], nowMs: number): Effect[] {
    const { self, settings, random } = this.#options
    this.#nextAtMs = nowMs + settings.rowIntervalMs
    const isMesh = peers.length < settings.fullMeshMax
    const targets = isMesh ? peers : sample(peers, settings.rowFanOut, random)
    const owners = isMesh ? [self] : this.#rows.owners()
    const effects: Effect[] = []
    for (const { id, address } of targets) {
      for (const message of this.#messagesFor(id, owners, nowMs)) effects.push({ kind: 'stream', to: address, message })
    }
    // In a large group, keep sending rows until the peers picked in a round are all up to date. The periodic full state
    // exchange reaches any peer that was missed.
    this.isDirty = !isMesh && effects.length > 0
    return effects
  }

  /**
   * D3: returns the messages that bring a peer up to date. The peer's `digest` says which version of each member's row
   * it has.
   */
  answer(peer: MemberId, digest: Digest, nowMs: number): StreamMessage[] {
    if (this.#rows.noteOwn(digest.get(this.#options.self))) this.isDirty = true
    this.#knownBy.set(peer, new Map(digest))
    return this.#messagesFor(peer, this.#rows.owners(), nowMs)
  }

  /** D4: returns only the requested rows. */
  answerWant(peer: MemberId, digest: Digest, nowMs: number): StreamMessage[] {
    const known = this.#knownOf(peer)
    for (const [owner, position] of digest) known.set(owner, position)
    return this.#messagesFor(peer, [...digest.keys()], nowMs)
  }

  /** Merges received rows, and refuses those of unknown members (R8). Returns a request for any missing versions. */
  receive(
    message: Extract<StreamMessage, { kind: 'rows' }>,
    isMember: (id: MemberId) => boolean,
    nowMs: number,
  ): StreamMessage[] {
    const wanted = new Map<MemberId, RowPosition>()
    const known = this.#knownOf(message.from)
    for (const delta of message.rows) {
      const isKnown = delta.owner === this.#options.self || isMember(delta.owner)
      const outcome = isKnown ? this.#rows.merge(delta, nowMs) : 'refused'
      if (!isKnown && this.#strangers.size < STRANGERS_MAX) this.#strangers.add(delta.owner)
      if (outcome === 'gap') {
        this.gaps++
        wanted.set(delta.owner, this.#rows.position(delta.owner) ?? { generation: 0, version: 0 })
      } else if (outcome === 'refused') this.refused++
      else {
        known.set(delta.owner, { generation: delta.generation, version: delta.version })
        if (outcome === 'applied') this.#options.onRow(delta.owner)
        if (outcome === 'applied' || delta.owner === this.#options.self) this.isDirty = true
      }
    }
    return wanted.size === 0 ? [] : [{ kind: 'want', from: this.#options.self, digest: wanted }]
  }

  /** D8: returns a request for a row that was rejected earlier because its owner was still unknown. */
  wantRefused(owner: MemberId): StreamMessage | undefined {
    if (!this.#strangers.delete(owner)) return undefined
    return { kind: 'want', from: this.#options.self, digest: new Map([[owner, { generation: 0, version: 0 }]]) }
  }

  /** Forgets which rows a peer has, because messages to it may have been lost. The next change resends everything. */
  forget(peer: MemberId): void {
    this.#knownBy.delete(peer)
  }

  #messagesFor(peer: MemberId, owners: readonly MemberId[], nowMs: number): StreamMessage[] {
    const known = this.#knownOf(peer)
    const messages: StreamMessage[] = []
    let rows: RowDelta[] = []
    let bytes = 0
    for (const owner of owners) {
      if (owner === peer) continue
      const delta = this.#rows.deltaSince(owner, known.get(owner), nowMs)
      if (delta === undefined) continue
      known.set(owner, { generation: delta.generation, version: delta.version })
      bytes += ROW_OVERHEAD_BYTES + deltaBytes(delta)
      rows.push(delta)
      if (bytes < MESSAGE_BYTES_WANTED) continue
      messages.push({ kind: 'rows', from: this.#options.self, rows })
      rows = []
      bytes = 0
    }
    if (rows.length > 0) messages.push({ kind: 'rows', from: this.#options.self, rows })
    return messages
  }

  #knownOf(peer: MemberId): Map<MemberId, RowPosition> {
    return this.#knownBy.getOrInsertComputed(peer, () => new Map<MemberId, RowPosition>())
  }
}

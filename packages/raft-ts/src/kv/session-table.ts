import type { LogIndex } from '../types.ts'
import type { ByteReader, ByteWriter } from './bytes.ts'
import type { SessionId } from './command.ts'

/** The part of a write's result that is needed to answer a retry. */
export type RememberedResult =
  | { readonly kind: 'written'; readonly version: number }
  /**
   * The write failed its version check. The key's value at that time is not cached, so a retry reports the key's
   * current value.
   */
  | { readonly kind: 'conflict' }

interface Session {
  lastUsed: LogIndex
  firstPending: number
  readonly results: Map<number, RememberedResult>
}

/** The result of deduplicating a command: apply it, return the cached result, or refuse it. */
export type Admission =
  { readonly kind: 'apply' } | RememberedResult | { readonly kind: 'refused'; readonly reason: SessionFault }

/** Why a session refuses a command; nothing was changed. */
export type SessionFault =
  /** The session was never opened, is closed, or was evicted as the least recently used. */
  | 'unknownSession'
  /**
   * The command is a late retry. The client had declared that it would not retry it, so its cached result was
   * discarded.
   */
  | 'alreadyForgotten'
  /** The client has too many unacknowledged results. */
  | 'tooManyPending'

/**
 * Caches the results of each client's recent writes, so that a retry is not applied twice (rules K3–K5). The table is
 * part of the replicated state, so its limits must be equal on all nodes. The least recently used session is evicted
 * first.
 */
export class SessionTable {
  readonly #maxSessions: number
  readonly #maxResultsPerSession: number
  /** The sessions in order of last use. A Map keeps insertion order, and every use reinserts the session. */
  readonly #sessions = new Map<SessionId, Session>()

  constructor(limits: { readonly maxSessions: number; readonly maxResultsPerSession: number }) {
    this.#maxSessions = limits.maxSessions
    this.#maxResultsPerSession = limits.maxResultsPerSession
  }

  get size(): number {
    return this.#sessions.size
  }

  open(index: LogIndex): SessionId {
    if (this.#sessions.size >= this.#maxSessions) {
      const [oldest] = this.#sessions.keys()
      if (oldest !== undefined) this.#sessions.delete(oldest)
    }
    this.#sessions.set(index, { lastUsed: index, firstPending: 0, results: new Map() })
    return index
  }

  close(id: SessionId): void {
    this.#sessions.delete(id)
  }

  /** Checks whether a command is new or a retry. */
  admit(
    id: SessionId,
    sequence: number,
    options: { readonly firstPending: number; readonly index: LogIndex },
  ): Admission {
    const session = this.#sessions.get(id)
    if (session === undefined) return { kind: 'refused', reason: 'unknownSession' }
    this.#sessions.delete(id)
    this.#sessions.set(id, session)
    session.lastUsed = options.index
    if (options.firstPending > session.firstPending) {
      session.firstPending = options.firstPending
      for (const known of session.results.keys()) if (known < options.firstPending) session.results.delete(known)
    }
    const remembered = session.results.get(sequence)
    if (remembered !== undefined) return remembered
    if (sequence < session.firstPending) return { kind: 'refused', reason: 'alreadyForgotten' }
    if (session.results.size >= this.#maxResultsPerSession) return { kind: 'refused', reason: 'tooManyPending' }
    return { kind: 'apply' }
  }

  remember(id: SessionId, sequence: number, result: RememberedResult): void {
    this.#sessions.get(id)?.results.set(sequence, result)
  }

  encode(writer: ByteWriter): void {
    writer.varint(this.#sessions.size)
    for (const [id, { lastUsed, firstPending, results }] of this.#sessions) {
      writer.varint(id).varint(lastUsed).varint(firstPending).varint(results.size)
      // Write each cached result as the version that it wrote, or as 0 for a conflict, because versions start at 1.
      for (const [sequence, result] of results)
        writer.varint(sequence).varint(result.kind === 'written' ? result.version : 0)
    }
  }

  decode(reader: ByteReader): void {
    this.#sessions.clear()
    for (let left = reader.varint(); left > 0; left--) {
      const id = reader.varint()
      const session: Session = { lastUsed: reader.varint(), firstPending: reader.varint(), results: new Map() }
      for (let results = reader.varint(); results > 0; results--) {
        const sequence = reader.varint()
        const version = reader.varint()
        session.results.set(sequence, version === 0 ? { kind: 'conflict' } : { kind: 'written', version })
      }
      this.#sessions.set(id, session)
    }
  }
}

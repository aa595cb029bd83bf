import type { LeaderWriter, WorkQueue } from '@waiter/base'
import {
  isPresumedSettled,
  isSettled,
  nextRollout,
  projectWithdrawals,
  type RolloutObservation,
  type RolloutRecord,
  type RolloutStep,
  STORE_PREFIXES,
  type TokenRecord,
  tokenEtag,
  type WithdrawalRecord,
  writesOf,
} from '@waiter/services'
import { type LazyRecord, RecordPool, readLazy, type StoreMirror } from '@waiter/store/port'
import type { LeaderState } from '../state/leader-state.ts'
import { LEADER_POOL } from './leader-pool.ts'

const TOKENS_AT_ONCE = 32

export interface RolloutRecordsOptions {
  readonly findToken: (name: string) => TokenRecord | undefined
  readonly hasService: (name: string) => boolean
  /** Called when a record has changed for another reason than a write of its token. */
  readonly onChange: (name: string) => void
}

interface Entry {
  /** Undefined from the deletion of the token until its stored record is removed. */
  readonly record: RolloutRecord | undefined
  /** The token from which the record was computed. */
  readonly token: TokenRecord | undefined
  readonly mustStore: boolean
}

/** The stored records below one prefix. */
interface Records<Stored> {
  readonly mirror: StoreMirror<LazyRecord<Stored>>
  readonly writer: LeaderWriter
  readonly pool: RecordPool<Stored>
}

/**
 * Computes the rollout records on the leader, and keeps the store equal to them. The leader acts on a record at once,
 * and writes it in the background. It also writes `withdrawals/` for the API.
 */
export class RolloutRecords {
  readonly #state: LeaderState
  readonly #options: RolloutRecordsOptions
  readonly #stored: Records<RolloutRecord>
  readonly #withdrawals: Records<WithdrawalRecord>
  /** The records of the tokens that were updated in this term, or have a service that is awake. */
  readonly #entries = new Map<string, Entry>()
  /** The tokens whose records may have to be written. */
  readonly #unsaved: WorkQueue
  /** The tokens whose entries go once they are saved. */
  readonly #released = new Set<string>()
  /** The tokens whose stored record was restored from a snapshot before the token itself. */
  readonly #restored = new Set<string>()
  /** The live tokens whose last write this leader has seen arrive. */
  readonly #witnessed = new Set<string>()
  readonly #startedAtWallMs: number

  constructor(state: LeaderState, options: RolloutRecordsOptions) {
    this.#state = state
    this.#options = options
    this.#startedAtWallMs = state.clock.wallMs()
    const open = <Stored>(prefix: string, onForeignChange: (name: string) => void): Records<Stored> => {
      const pool = new RecordPool<Stored>(LEADER_POOL)
      const onChange = (name: string, before: LazyRecord<Stored> | undefined): void => {
        pool.release(before)
        const isFollowed = this.#entries.has(name) || (mirror.isSynced && options.hasService(name))
        if (isFollowed && !writer.isWriting(name)) onForeignChange(name)
      }
      const mirror = state.openMirror<LazyRecord<Stored>>({
        prefix,
        parse: (_text, _version, stored) => pool.share(stored),
        lazy: { skim: () => true, read: entry => pool.share(entry) },
        onChange,
      })
      const writer = state.openWriter(prefix, 'token', mirror)
      return { mirror, writer, pool }
    }
    this.#stored = open(STORE_PREFIXES.rollouts, name => this.#adoptRecord(name))
    this.#withdrawals = open(STORE_PREFIXES.withdrawals, name => this.#adoptWithdrawals(name))
    this.#unsaved = state.openQueue({ work: name => this.#save(name), atOnce: TOKENS_AT_ONCE })
  }

  async run(): Promise<void> {
    await Promise.all([this.#stored.mirror.run(), this.#withdrawals.mirror.run()])
  }

  /** Resolves when the stored records have been loaded. No other method may be called before. */
  async loaded(): Promise<void> {
    await Promise.all([this.#stored.mirror.ready, this.#withdrawals.mirror.ready])
  }

  /**
   * Returns the names of the tokens that have a stored record or stored withdrawals.
   * @param unwanted sorted names that may be left out
   */
  storedNames(unwanted: readonly string[]): readonly string[] {
    return [this.#stored, this.#withdrawals].flatMap(({ mirror }) => [
      ...[...mirror.entriesRead()].map(([name]) => name),
      ...subtractSorted(mirror.unreadNames(), unwanted),
    ])
  }

  find(name: string): RolloutRecord | undefined {
    const token = this.#options.findToken(name)
    if (token === undefined || token.deleted === true) return undefined
    const entry = this.#entries.get(name)
    return entry?.token === token ? entry.record : this.#step(name, token).record
  }

  /**
   * Returns true if the token's latest version has long served alone, so that no event of a service can change its
   * record. This is much cheaper than `find`, which hashes the token's whole history.
   */
  isAtRest(name: string): boolean {
    if (this.#entries.has(name) || this.#witnessed.has(name)) return false
    if (this.#stored.mirror.find(name) !== undefined || this.#withdrawals.mirror.find(name) !== undefined) return false
    const token = this.#options.findToken(name)
    return token !== undefined && token.deleted !== true && isPresumedSettled(token, this.#state.clock.wallMs())
  }

  /**
   * Applies a write or a deletion of the token.
   * @param findBefore returns the token before the write, whose history reaches one write further back
   */
  written(name: string, findBefore: (() => TokenRecord | undefined) | undefined): void {
    if (this.#restored.delete(name)) this.#entries.delete(name)
    else if (!this.#entries.has(name) && this.#stored.mirror.find(name) === undefined) {
      // A new token says everything itself, so it is not even parsed.
      if (findBefore === undefined) {
        this.#witnessed.add(name)
        return
      }
      this.#step(name, findBefore())
    }
    this.#witnessed.add(name)
    this.reconcile(name)
  }

  /** Brings the token's record up to date, in memory and in the store. */
  reconcile(name: string): void {
    this.#step(name, this.#options.findToken(name))
    this.#unsaved.mark(name)
  }

  /** Frees the memory of a token whose services sleep or are gone. Its record is then found as a new leader would find it. */
  release(name: string): void {
    this.#stored.pool.release(this.#stored.mirror.find(name))
    if (!this.#entries.has(name)) return
    this.#released.add(name)
    this.#unsaved.mark(name)
  }

  /** Applies an observation to the token's record. @returns true if the observed service is withdrawn by it */
  observe(name: string, observation: RolloutObservation): boolean {
    const before = this.find(name)
    if (before === undefined) return false
    const { record, actions } = this.#step(name, this.#options.findToken(name), observation)
    // A version that has long served alone only notes a further service, for which no router waits.
    const mayWait = observation.kind === 'serving' && isSettled(before, this.#state.clock.wallMs())
    this.#unsaved.markAfter(name, mayWait ? this.#state.delayToBeat() : 0)
    if (record !== before) this.#options.onChange(name)
    return actions.includes('go-back')
  }

  #step(name: string, token: TokenRecord | undefined, observation?: RolloutObservation): RolloutStep {
    const entry = this.#entries.get(name)
    const step = nextRollout({
      record: entry === undefined ? readLazy(this.#stored.mirror.find(name)) : entry.record,
      token,
      withdrawals: readLazy(this.#withdrawals.mirror.find(name)),
      observation,
      isLeader: true,
      isNew: this.#isNew(name, token),
      config: this.#state.options.services,
      nowMs: this.#state.clock.wallMs(),
    })
    this.#entries.set(name, { record: step.record, token, mustStore: step.actions.includes('store') })
    if (step.record === undefined) this.#witnessed.delete(name)
    return step
  }

  /**
   * Returns true if the token was created in this term. The time of the write excludes restored tokens. It is not enough
   * by itself, because it comes from a router, whose clock may be ahead of the leader's.
   */
  #isNew(name: string, token: TokenRecord | undefined): boolean {
    const isRecent = (token?.['last-update-time'] ?? 0) >= this.#startedAtWallMs
    // An amendment takes the place of the first write, whose code has then served.
    const isFirstWrite = writesOf(token).length === 1 && token?.['version-tags']?.amended === undefined
    return isRecent && this.#witnessed.has(name) && isFirstWrite
  }

  /** Handles a record that somebody else has stored or removed, which the restore of a snapshot does. */
  #adoptRecord(name: string): void {
    const [stored, token] = [readLazy(this.#stored.mirror.find(name)), this.#options.findToken(name)]
    if (stored !== undefined && stored.latest.etags[0] !== (token && tokenEtag(token))) {
      this.#restored.add(name)
      return
    }
    this.#entries.delete(name)
    this.#options.onChange(name)
  }

  #adoptWithdrawals(name: string): void {
    // Drop the entry, so that the next read merges the withdrawals into the stored record, or derives the record anew.
    this.#entries.delete(name)
    this.#options.onChange(name)
  }

  async #save(name: string): Promise<void> {
    const entry = this.#entries.get(name)
    const isReleased = this.#released.delete(name)
    if (entry === undefined) return
    const { record, mustStore } = entry
    try {
      await put(this.#stored, name, mustStore || this.#stored.mirror.find(name) !== undefined ? record : undefined)
      await put(this.#withdrawals, name, projectWithdrawals(record))
    } catch {
      // The writer gives up only at the end of the term, or on a record that the store refuses. It logs the latter.
      return
    }
    if (this.#entries.get(name)?.record !== record) this.#unsaved.mark(name)
    else if (record === undefined) this.#entries.delete(name)
    // Without a stored record, the latest version is presumed to be good. So the entry of any other must stay.
    else if (isReleased && record.latest.isGood && !this.#restored.has(name)) {
      this.#entries.delete(name)
      this.#witnessed.delete(name)
    }
  }
}

function subtractSorted(names: readonly string[], unwanted: readonly string[]): string[] {
  let at = 0
  return names.filter(name => {
    while (at < unwanted.length && unwanted[at]! < name) at++
    return unwanted[at] !== name
  })
}

async function put<Stored>({ mirror, writer }: Records<Stored>, name: string, value: Stored | undefined) {
  const text = JSON.stringify(value)
  if (text !== mirror.find(name)?.text) await writer.put(name, text)
}

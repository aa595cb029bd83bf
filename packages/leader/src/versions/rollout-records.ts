import {
  isPresumedSettled,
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
import { StoreMirror } from '@waiter/store/port'
import type { LeaderState } from '../state/leader-state.ts'
import { changeRecord } from './change-record.ts'

/** The retry delay after a record could not be stored. */
const RETRY_MS = 1_000

export interface RolloutRecordsOptions {
  readonly findToken: (name: string) => TokenRecord | undefined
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

/**
 * Computes the rollout records on the leader, and keeps the store equal to them. The leader acts on a record at once,
 * and writes it in the background. It also writes `withdrawals/` for the routers of earlier releases.
 */
export class RolloutRecords {
  readonly #state: LeaderState
  readonly #options: RolloutRecordsOptions
  readonly #stored: StoreMirror<RolloutRecord>
  readonly #withdrawals: StoreMirror<WithdrawalRecord>
  /** The records of the tokens that were updated or had a service in this term. */
  readonly #entries = new Map<string, Entry>()
  /** The tokens whose records are being written. */
  readonly #writing = new Set<string>()
  /** The tokens whose stored record was restored from a snapshot before the token itself. */
  readonly #restored = new Set<string>()
  /** The live tokens whose last write this leader has seen arrive. */
  readonly #witnessed = new Set<string>()
  readonly #startedAtWallMs: number

  constructor(state: LeaderState, options: RolloutRecordsOptions) {
    this.#state = state
    this.#options = options
    this.#startedAtWallMs = state.clock.wallMs()
    const { store, log } = state.options
    const mirror = <Stored>(prefix: string, onForeignChange: (name: string) => void): StoreMirror<Stored> =>
      new StoreMirror({
        store,
        prefix,
        parse: text => JSON.parse(text) as Stored,
        onChange: name => {
          if (this.#entries.has(name) && !this.#writing.has(name)) onForeignChange(name)
        },
        log,
      })
    this.#stored = mirror(STORE_PREFIXES.rollouts, name => this.#adoptRecord(name))
    this.#withdrawals = mirror(STORE_PREFIXES.withdrawals, name => this.#adoptWithdrawals(name))
  }

  async run(): Promise<void> {
    await Promise.all([this.#stored.run(), this.#withdrawals.run()])
  }

  stop(): void {
    this.#stored.stop()
    this.#withdrawals.stop()
  }

  /** Resolves when the stored records have been loaded. No other method may be called before. */
  async loaded(): Promise<void> {
    await Promise.all([this.#stored.ready, this.#withdrawals.ready])
  }

  /** Returns the names of the tokens that have a stored record or stored withdrawals. */
  storedNames(): readonly string[] {
    return [...this.#stored.entries(), ...this.#withdrawals.entries()].map(([name]) => name)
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
    if (this.#stored.find(name) !== undefined || this.#withdrawals.find(name) !== undefined) return false
    const token = this.#options.findToken(name)
    return token !== undefined && token.deleted !== true && isPresumedSettled(token, this.#state.clock.wallMs())
  }

  /**
   * Applies a write or a deletion of the token.
   * @param findBefore returns the token before the write, whose history reaches one write further back
   */
  written(name: string, findBefore: (() => TokenRecord | undefined) | undefined): void {
    if (this.#restored.delete(name)) this.#entries.delete(name)
    else if (!this.#entries.has(name) && this.#stored.find(name) === undefined) {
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
    void this.#write(name)
  }

  /** Applies an observation to the token's record. @returns true if the observed service is withdrawn by it */
  observe(name: string, observation: RolloutObservation): boolean {
    const before = this.find(name)
    if (before === undefined) return false
    const { record, actions } = this.#step(name, this.#options.findToken(name), observation)
    void this.#write(name)
    if (record !== before) this.#options.onChange(name)
    return actions.includes('go-back')
  }

  #step(name: string, token: TokenRecord | undefined, observation?: RolloutObservation): RolloutStep {
    const entry = this.#entries.get(name)
    const step = nextRollout({
      record: entry === undefined ? this.#stored.find(name) : entry.record,
      token,
      withdrawals: this.#withdrawals.find(name),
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
    return isRecent && this.#witnessed.has(name) && writesOf(token).length === 1
  }

  /** Handles a record that somebody else has stored or removed, which the restore of a snapshot does. */
  #adoptRecord(name: string): void {
    const [stored, token] = [this.#stored.find(name), this.#options.findToken(name)]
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

  async #write(name: string): Promise<void> {
    const entry = this.#entries.get(name)
    if (entry === undefined || this.#writing.has(name) || this.#state.isStopped) return
    const { record, mustStore } = entry
    const wanted = mustStore || this.#stored.find(name) !== undefined ? record : undefined
    this.#writing.add(name)
    try {
      await this.#put(this.#stored, STORE_PREFIXES.rollouts, name, wanted)
      await this.#put(this.#withdrawals, STORE_PREFIXES.withdrawals, name, projectWithdrawals(record))
    } catch (error) {
      this.#state.log.warn({ err: error, token: name }, 'could not store a rollout record; retrying')
      this.#state.later(RETRY_MS, () => {
        this.#writing.delete(name)
        void this.#write(name)
      })
      return
    }
    this.#writing.delete(name)
    if (this.#entries.get(name)?.record !== record) void this.#write(name)
    else if (record === undefined) this.#entries.delete(name)
  }

  async #put<Stored>(mirror: StoreMirror<Stored>, prefix: string, name: string, value: Stored | undefined) {
    if (JSON.stringify(mirror.find(name)) === JSON.stringify(value)) return
    // A leader that was deposed meanwhile leaves the value as it is, because its successor may have written it.
    const change = (stored: Stored | undefined): Stored | undefined => (this.#state.isStopped ? stored : value)
    await changeRecord({ store: this.#state.options.store, mirror, prefix, name, change })
  }
}

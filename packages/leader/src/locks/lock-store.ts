import { type LockRecord, STORE_PREFIXES } from '@waiter/services'
import { StoreMirror } from '@waiter/store/port'
import type { LeaderState } from '../state/leader-state.ts'

/** The retry delay after a lock could not be stored. */
const WRITE_RETRY_MS = 500

/** The leader's copy of the stored locks. Each lock has at most one write in flight. */
export class LockStore {
  readonly #state: LeaderState
  readonly #onChange: (token: string) => void
  readonly #mirror: StoreMirror<{ readonly record: LockRecord; readonly version: number }>
  readonly #writing = new Set<string>()
  /** The locks whose last write failed. Such a write may still have been applied, so the copy cannot be trusted. */
  readonly #uncertain = new Set<string>()

  /** @param onChange called when a lock has changed, or a write has ended */
  constructor(state: LeaderState, onChange: (token: string) => void) {
    this.#state = state
    this.#onChange = onChange
    this.#mirror = new StoreMirror({
      store: state.options.store,
      prefix: STORE_PREFIXES.locks,
      parse: (text, version) => ({ record: JSON.parse(text) as LockRecord, version }),
      onChange,
      log: state.log,
    })
  }

  get ready(): Promise<void> {
    return this.#mirror.ready
  }

  get tokens(): readonly string[] {
    return Array.from(this.#mirror.entries(), ([token]) => token)
  }

  async run(): Promise<void> {
    await this.#mirror.run()
  }

  stop(): void {
    this.#mirror.stop()
  }

  find(token: string): LockRecord | undefined {
    return this.#mirror.find(token)?.record
  }

  /** Starts to write the record unless the store has it. @returns true if the store is known to have it */
  ensure(token: string, record: LockRecord | undefined): boolean {
    if (this.#writing.has(token)) return false
    const text = record && JSON.stringify(record)
    if (text === JSON.stringify(this.find(token)) && !this.#uncertain.has(token)) return true
    this.#writing.add(token)
    const done = (): void => {
      this.#writing.delete(token)
      this.#onChange(token)
    }
    this.#write(token, text).then(done, error => {
      this.#uncertain.add(token)
      this.#state.log.warn({ err: error, token }, 'could not store the lock of a single-instance token; retrying')
      this.#state.later(WRITE_RETRY_MS, done)
    })
    return false
  }

  async #write(token: string, text: string | undefined): Promise<void> {
    const { store, ownStore = store } = this.#state.options
    const outcome = await ownStore.compareAndSet(
      STORE_PREFIXES.locks + token,
      this.#mirror.find(token)?.version ?? 0,
      text,
    )
    if (outcome.kind === 'written') this.#mirror.learn(token, text, outcome.version)
    else if (outcome.current !== undefined) this.#mirror.learn(token, outcome.current.value, outcome.current.version)
    else throw new Error('the lock was removed meanwhile')
    this.#uncertain.delete(token)
  }
}

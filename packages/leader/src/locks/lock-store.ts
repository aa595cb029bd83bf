import type { LeaderWriter } from '@waiter/base'
import { type LockRecord, STORE_PREFIXES } from '@waiter/services'
import type { StoreMirror } from '@waiter/store/port'
import type { LeaderState } from '../state/leader-state.ts'

/** The leader's copy of the stored locks. Each lock has at most one write in flight. */
export class LockStore {
  readonly mirror: StoreMirror<{ readonly record: LockRecord; readonly version: number }>
  readonly #onChange: (token: string) => void
  readonly #writer: LeaderWriter

  /** @param onChange called when a lock has changed, or a write has ended */
  constructor(state: LeaderState, onChange: (token: string) => void) {
    this.#onChange = onChange
    this.mirror = state.openMirror({
      prefix: STORE_PREFIXES.locks,
      parse: (text, version) => ({ record: JSON.parse(text) as LockRecord, version }),
      onChange,
    })
    this.#writer = state.openWriter(STORE_PREFIXES.locks, 'token', this.mirror)
  }

  find(token: string): LockRecord | undefined {
    return this.mirror.find(token)?.record
  }

  /** Starts to write the record unless the store has it. @returns true if the store is known to have it */
  ensure(token: string, record: LockRecord | undefined): boolean {
    if (this.#writer.isWriting(token)) return false
    const text = JSON.stringify(record)
    const known = this.mirror.find(token)
    if (text === JSON.stringify(known?.record)) return true
    // A conflict means that an administrator has released the lock, so the caller must decide again.
    this.#writer.replace(token, known?.version ?? 0, text).then(
      version => {
        // After a conflict with a deleted record, the copy is outdated until the watch reports the deletion.
        if (version !== undefined || this.mirror.find(token)?.version !== known?.version) this.#onChange(token)
      },
      // The writer has logged why it gave up. The next review of a service tries again.
      () => undefined,
    )
    return false
  }
}

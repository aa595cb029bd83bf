import type { LeaderWriter } from '@waiter/base'
import { STORE_PREFIXES } from '@waiter/services'
import { findUseRecord } from '@waiter/services/use'
import type { StoreMirror } from '@waiter/store/port'
import type { LeaderState } from '../state/leader-state.ts'
import type { TokenKnowledge } from './token-knowledge.ts'

/** Removes the record of a token's callers when the token is deleted, or gets another owner. */
export class UseRecords {
  readonly #knowledge: TokenKnowledge
  /** Knows only which tokens have a record. */
  readonly #mirror: StoreMirror<true>
  readonly #writer: LeaderWriter

  constructor(state: LeaderState, knowledge: TokenKnowledge) {
    this.#knowledge = knowledge
    this.#writer = state.openWriter(STORE_PREFIXES.versionUse, 'token')
    this.#mirror = state.openMirror<true>({
      prefix: STORE_PREFIXES.versionUse,
      parse: () => true,
      lazy: { skim: () => true, read: () => true },
      // A router may write a record before it learns of the deletion.
      onChange: token => this.#pruneIfDeleted(token),
    })
    void Promise.all([knowledge.ready, this.#mirror.ready]).then(() => {
      const read = Array.from(this.#mirror.entriesRead(), ([token]) => token)
      for (const token of [...this.#mirror.unreadNames(), ...read]) this.#pruneIfDeleted(token)
    })
  }

  async run(): Promise<void> {
    await this.#mirror.run()
  }

  tokenChanged(token: string): void {
    if (!this.#knowledge.isLoaded || !this.#mirror.has(token)) return
    void this.#writer.update(token, text => findUseRecord(text, this.#knowledge.findLive(token)?.owner) && text)
  }

  #pruneIfDeleted(token: string): void {
    if (this.#knowledge.isLoaded && !this.#knowledge.isLive(token)) this.tokenChanged(token)
  }
}

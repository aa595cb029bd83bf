import { type LeaderWriter, type Millis, updateRecord, type WorkQueue } from '@waiter/base'
import { endTag, STORE_PREFIXES, type Tag, type TokenRecord, tagsOf } from '@waiter/services'
import { expires, planExpiry, readUseRecord, USE_DELAY_MS } from '@waiter/services/use'
import type { LeaderState } from '../state/leader-state.ts'
import type { PinnedServices } from './pinned-services.ts'
import type { TokenKnowledge } from './token-knowledge.ts'

const TOKENS_AT_ONCE = 4
const RETRY = { firstMs: 10_000, maxMs: 600_000 } as const

/** Ends the tags that have had no request for their `expires-after-hours`. */
export class TagExpiry {
  readonly #state: LeaderState
  readonly #knowledge: TokenKnowledge
  readonly #pinned: PinnedServices
  readonly #writer: LeaderWriter
  readonly #queue: WorkQueue
  /** When this leader has last counted the quiet time of each token's tags. */
  readonly #countedAtMs = new Map<string, Millis>()

  constructor(state: LeaderState, knowledge: TokenKnowledge, pinned: PinnedServices) {
    this.#state = state
    this.#knowledge = knowledge
    this.#pinned = pinned
    this.#writer = state.openWriter(STORE_PREFIXES.versionUse, 'token')
    const onError = (error: unknown, token: string): void =>
      state.log.warn({ err: error, token }, 'could not check whether a tag has expired; retrying')
    const work = (token: string) => this.#review(token)
    this.#queue = state.openQueue({ work, atOnce: TOKENS_AT_ONCE, retry: { ...RETRY, onError } })
    // Routers first store the requests that they have served while there was no leader.
    void knowledge.ready.then(() => {
      for (const token of knowledge.findMentioning('expiry')) this.#queue.markAfter(token, USE_DELAY_MS)
    })
  }

  tokenChanged(token: string): void {
    if (!this.#knowledge.isLoaded || !this.#knowledge.mentions(token, 'expiry')) return
    this.#queue.markAfter(token, this.#state.startedAtMs + USE_DELAY_MS - this.#state.clock.nowMs())
  }

  /** @returns after how long the token is due again */
  async #review(token: string): Promise<Millis | undefined> {
    const { clock, options } = this.#state
    const record = this.#knowledge.findLive(token)
    // Clusters that share their tokens do not see each other's requests.
    if (record === undefined || !tagsOf(record).some(expires) || (await options.store.describeShared?.())) {
      this.#countedAtMs.delete(token)
      return undefined
    }
    const use = readUseRecord((await options.store.get(STORE_PREFIXES.versionUse + token))?.value, record.owner)
    const nowMs = clock.nowMs()
    const watchedMs = nowMs - (this.#countedAtMs.get(token) ?? nowMs)
    this.#countedAtMs.set(token, nowMs)
    const hasOpenRequests = (id: string): boolean => this.#pinned.hasOpenRequests(token, id)
    const { ending, quiet, nextMs } = planExpiry({ record, use, watchedMs, wallMs: clock.wallMs(), hasOpenRequests })
    // The counts of the ending tags go first, so that a tag which a restore brings back begins anew.
    await this.#writer.update(token, text => JSON.stringify({ ...readUseRecord(text, record.owner), quiet }))
    for (const tag of ending) await this.#end(token, tag)
    return nextMs
  }

  /** Leaves a tag that somebody has changed since its count. */
  async #end(token: string, { name, time }: Tag): Promise<void> {
    const { options, clock, log, signal } = this.#state
    const update = (text: string | undefined): string | undefined => {
      const stored = text === undefined ? undefined : (JSON.parse(text) as TokenRecord)
      if (signal.aborted || !tagsOf(stored).some(tag => tag.name === name && tag.time === time)) return text
      return JSON.stringify(endTag(stored!, { name, time: Math.round(clock.wallMs()), cause: 'expired' }))
    }
    const key = STORE_PREFIXES.tokens + token
    const { isWritten } = await updateRecord({ store: options.store, key, update, busy: 'give-up' })
    if (isWritten) log.info({ token, tag: name }, 'a tag has expired')
  }
}

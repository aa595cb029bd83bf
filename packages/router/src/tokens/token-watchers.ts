import { OwnerShares, WaiterError } from '@waiter/base'
import {
  renderTokenEntry,
  renderTokenListing,
  type TokenListingContext,
  type TokenListingEntry,
  type TokenListingQuery,
  type TokenRecord,
} from '@waiter/services'
import type { KnownToken } from './known-token.ts'
import type { TokenReplica } from './token-replica.ts'

/** The limit on token watch streams per router. */
export const TOKEN_WATCHERS_MAX = 1_000

/** A message on a token watch stream. */
export type TokenWatchMessage =
  | {
      readonly id: string
      readonly type: 'INITIAL'
      readonly object: readonly TokenListingEntry[]
      readonly 'reference-type': 'token'
    }
  | { readonly id: string; readonly type: 'EVENTS'; readonly object: readonly TokenEvent[] }

export type TokenEvent =
  | { readonly type: 'UPDATE'; readonly object: TokenListingEntry; readonly 'reference-type': 'token' }
  | { readonly type: 'DELETE'; readonly object: { readonly owner: string; readonly token: string } }
  | { readonly type: 'UPDATE'; readonly object: ReferenceUpdate; readonly 'reference-type': string }

/** An event that reports a change of a resource that tokens refer to, such as an image. */
export interface ReferenceUpdate {
  readonly 'reference-name': string
  readonly 'reference-type': string
  readonly 'update-time': string
}

export interface TokenWatcher {
  readonly query: TokenListingQuery
  /** The watching user, which determines what is visible. */
  readonly requester: string
  send(message: TokenWatchMessage): void
}

interface Changed {
  readonly before: TokenRecord | undefined
  readonly after: TokenRecord | undefined
}

/**
 * Sends token changes to watchers, one batch per event loop turn. A token that stops matching a watcher's query,
 * through deletion or otherwise, is sent to that watcher as a `DELETE`.
 */
export class TokenWatchers {
  readonly #watchers = new Set<TokenWatcher>()
  readonly #tokens: TokenReplica
  readonly #context: Omit<TokenListingContext, 'requester'>
  readonly #nextId: () => string
  readonly #changed = new Map<string, Changed>()
  #isFlushDue = false

  constructor(options: {
    tokens: TokenReplica
    context: Omit<TokenListingContext, 'requester'>
    nextId: () => string
  }) {
    this.#tokens = options.tokens
    this.#context = options.context
    this.#nextId = options.nextId
    this.#tokens.onChange((name, before, after) => this.#note(name, before, after))
  }

  get size(): number {
    return this.#watchers.size
  }

  /**
   * Sends the current tokens, and then every change.
   *
   * @returns a function that ends the watch
   * @throws WaiterError 503 WTR_TOO_MANY_WATCHERS
   */
  add(watcher: TokenWatcher): () => void {
    const users = Array.from(this.#watchers, ({ requester = '' }) => requester)
    if (!new OwnerShares(TOKEN_WATCHERS_MAX, users).hasRoom(watcher.requester ?? ''))
      throw new WaiterError(`This router has ${TOKEN_WATCHERS_MAX} watchers of tokens already: ask another, or later`, {
        code: 'WTR_TOO_MANY_WATCHERS',
        status: 503,
        retryable: true,
      })
    // Existing watchers get pending changes as events. The new one sees them in its first message.
    this.#flush()
    const object = renderTokenListing(this.#tokens.records(), watcher.query, this.#contextOf(watcher))
    this.#watchers.add(watcher)
    watcher.send({ id: this.#nextId(), type: 'INITIAL', object, 'reference-type': 'token' })
    return () => this.#watchers.delete(watcher)
  }

  /** Notifies the watchers that subscribed to reference updates. */
  tellReference(update: ReferenceUpdate): void {
    const event = { type: 'UPDATE', object: update, 'reference-type': update['reference-type'] } as const
    for (const watcher of this.#watchers)
      if (watcher.query.wantsReferenceUpdates) watcher.send({ id: this.#nextId(), type: 'EVENTS', object: [event] })
  }

  #note(name: string, before: KnownToken | undefined, after: KnownToken | undefined): void {
    if (this.#watchers.size === 0) return
    const first = this.#changed.get(name)
    this.#changed.set(name, { before: first === undefined ? before?.record : first.before, after: after?.record })
    if (this.#isFlushDue) return
    this.#isFlushDue = true
    setImmediate(() => this.#flush())
  }

  #flush(): void {
    this.#isFlushDue = false
    if (this.#changed.size === 0) return
    const changed = [...this.#changed]
    this.#changed.clear()
    for (const watcher of this.#watchers) {
      const events = changed.flatMap(([name, change]) => this.#eventFor(name, change, watcher))
      if (events.length > 0) watcher.send({ id: this.#nextId(), type: 'EVENTS', object: events })
    }
  }

  #contextOf({ requester }: TokenWatcher): TokenListingContext {
    return { ...this.#context, requester }
  }

  #eventFor(token: string, { before, after }: Changed, watcher: TokenWatcher): TokenEvent[] {
    const about = { query: watcher.query, context: this.#contextOf(watcher) }
    const entry = after && renderTokenEntry(token, after, about)
    if (entry !== undefined) return [{ type: 'UPDATE', object: entry, 'reference-type': 'token' }]
    const wasShown = before !== undefined && renderTokenEntry(token, before, about) !== undefined
    return wasShown ? [{ type: 'DELETE', object: { owner: before.owner, token } }] : []
  }
}

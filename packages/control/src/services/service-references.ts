import { RAW_SERVICE_ID_PREFIX, type ServiceReference } from '@waiter/services'
import type { SourceToken } from '../agent/leader-link.ts'

/** Beyond this number, the oldest reference is dropped. */
const SOURCES_MAX = 100

/** The ways in which requests have reached a service: through tokens, or on the fly. */
export class ServiceReferences {
  readonly #sourceTokens = new Map<string, readonly SourceToken[]>()
  #sourceTokensNow: readonly (readonly SourceToken[])[] | undefined
  #tokenNames: readonly string[] | undefined
  /** Reached without any token at least once. */
  isOnTheFly = false

  get sourceTokens(): readonly (readonly SourceToken[])[] {
    this.#sourceTokensNow ??= [...this.#sourceTokens.values()]
    return this.#sourceTokensNow
  }

  get tokenNames(): readonly string[] {
    this.#tokenNames ??= [...new Set(this.sourceTokens.flat().map(({ token }) => token))]
    return this.#tokenNames
  }

  /** @returns true when this way of reaching the service is new */
  add(tokens: readonly SourceToken[]): boolean {
    if (tokens.length === 0) {
      const isNew = !this.isOnTheFly
      this.isOnTheFly = true
      return isNew
    }
    // A request by service id does not show that the service is still current.
    if (tokens.every(source => source.token.startsWith(RAW_SERVICE_ID_PREFIX))) return false
    const key = JSON.stringify(tokens)
    if (this.#sourceTokens.has(key)) return false
    if (this.#sourceTokens.size >= SOURCES_MAX) this.#sourceTokens.delete(this.#sourceTokens.keys().next().value ?? '')
    this.#sourceTokens.set(key, tokens)
    this.#sourceTokensNow = undefined
    this.#tokenNames = undefined
    return true
  }

  all(): readonly ServiceReference[] {
    const named = this.sourceTokens.map(sources => ({ sources }))
    return this.isOnTheFly ? [{ sources: [] }, ...named] : named
  }
}

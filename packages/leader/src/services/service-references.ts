import { BoundedMap } from '@waiter/base'
import type { SourceToken } from '@waiter/protocol'
import {
  joinTokenSets,
  RAW_SERVICE_ID_PREFIX,
  type ServiceReference,
  TOKEN_SETS_PER_SERVICE_MAX,
  type TokenSets,
} from '@waiter/services'

/** Records how requests have reached a service: through tokens, or on the fly (described by headers). */
export class ServiceReferences {
  readonly #sourceTokens = new BoundedMap<string, readonly SourceToken[]>(TOKEN_SETS_PER_SERVICE_MAX)
  #sourceTokensNow: readonly (readonly SourceToken[])[] | undefined
  #tokenNames: readonly string[] | undefined
  /** True if a request has reached the service without a token. */
  isOnTheFly = false
  /**
   * Token references that are only displayed: those from the service's earlier runs, and requests by service id. If
   * they were used to decide that the service is outdated, an old version that a user starts by id would stop at once.
   */
  others: TokenSets | undefined

  get sourceTokens(): readonly (readonly SourceToken[])[] {
    this.#sourceTokensNow ??= [...this.#sourceTokens.values()]
    return this.#sourceTokensNow
  }

  get tokenNames(): readonly string[] {
    this.#tokenNames ??= [...new Set(this.sourceTokens.flat().map(({ token }) => token))]
    return this.#tokenNames
  }

  /** Adds a reference. @returns true if it is new */
  add(tokens: readonly SourceToken[]): boolean {
    if (tokens.length === 0) {
      const isNew = !this.isOnTheFly
      this.isOnTheFly = true
      return isNew
    }
    // A request that names the service by its id does not show that any token still points to the service, so the
    // reference is kept only for display.
    if (tokens.every(source => source.token.startsWith(RAW_SERVICE_ID_PREFIX))) {
      this.addOthers([tokens])
      return false
    }
    const key = JSON.stringify(tokens)
    if (this.#sourceTokens.has(key)) return false
    this.#sourceTokens.set(key, tokens)
    this.#sourceTokensNow = undefined
    this.#tokenNames = undefined
    return true
  }

  has(tokens: readonly SourceToken[]): boolean {
    return tokens.length === 0 ? this.isOnTheFly : this.#sourceTokens.has(JSON.stringify(tokens))
  }

  addOthers(sets: TokenSets): void {
    if (sets.length > 0) this.others = joinTokenSets(this.others ?? [], sets)
  }

  all(): readonly ServiceReference[] {
    const named = this.sourceTokens.map(sources => ({ sources }))
    return this.isOnTheFly ? [{ sources: [] }, ...named] : named
  }
}

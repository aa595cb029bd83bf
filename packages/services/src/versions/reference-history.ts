import type { ServiceId } from '@waiter/base'
import type { SourceToken } from '../model/token.ts'

/**
 * The sets of tokens through which a service was requested, oldest first. An empty set stands for requests that
 * described the service in headers instead of naming a token.
 */
export type TokenSets = readonly (readonly SourceToken[])[]

export const TOKEN_SETS_PER_SERVICE_MAX = 100
export const REMEMBERED_TOKEN_SETS_MAX = 10_000

const NONE: TokenSets = []

/** Joins lists without duplicates. Beyond the limit, the oldest sets are dropped. */
export function joinTokenSets(...lists: readonly TokenSets[]): TokenSets {
  const keyOf = (set: readonly SourceToken[]): string => set.map(({ token, version }) => `${token} ${version}`).join()
  const byKey = new Map(lists.flat().map(set => [keyOf(set), set]))
  return [...byKey.values()].slice(-TOKEN_SETS_PER_SERVICE_MAX)
}

/** Caches the tokens of services that may not be running. The least recently updated service is dropped first. */
export class ReferenceHistory {
  readonly #byService = new Map<ServiceId, TokenSets>()
  #setCount = 0

  find(serviceId: ServiceId): TokenSets {
    return this.#byService.get(serviceId) ?? NONE
  }

  add(serviceId: ServiceId, sets: TokenSets): void {
    if (sets.length === 0) return
    const joined = joinTokenSets(this.take(serviceId), sets)
    this.#byService.set(serviceId, joined)
    this.#setCount += joined.length
    while (this.#setCount > REMEMBERED_TOKEN_SETS_MAX) this.take(this.#byService.keys().next().value as ServiceId)
  }

  /** Removes and returns the token sets of a service. */
  take(serviceId: ServiceId): TokenSets {
    const sets = this.find(serviceId)
    this.#byService.delete(serviceId)
    this.#setCount -= sets.length
    return sets
  }
}

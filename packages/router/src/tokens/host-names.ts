import { foldHost, hostKey } from '@waiter/services'

/**
 * Indexes live token names that are non-canonical spellings of a host: `Shop`, `shop.` or `shop.localhost` for `shop`.
 */
export class HostNames {
  readonly #namesByKey = new Map<string, Set<string>>()

  note(name: string, isLive: boolean, key: string = hostKey(name)): void {
    if (key === name) return
    const names = this.#namesByKey.get(key) ?? new Set()
    if (isLive) names.add(name)
    else names.delete(name)
    if (names.size === 0) this.#namesByKey.delete(key)
    else this.#namesByKey.set(key, names)
  }

  /** Returns the canonical host names (`shop`) for which a token with another spelling (`Shop`) exists. */
  keys(): Iterable<string> {
    return this.#namesByKey.keys()
  }

  /** Returns all token names that host names with this canonical form (`hostKey`) may resolve to. */
  namesOf(key: string): readonly string[] {
    return [key, ...(this.#namesByKey.get(key) ?? [])]
  }

  /** Returns the name that differs from a normalized name only in case or a trailing dot, if there is exactly one. */
  findOnly(folded: string): string | undefined {
    const names = this.#namesByKey.get(hostKey(folded))
    if (names === undefined) return undefined
    const alike = [...names].filter(name => name !== folded && foldHost(name) === folded)
    return alike.length === 1 ? alike[0] : undefined
  }
}

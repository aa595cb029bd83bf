/** Matches a host name, optionally prefixed with `*.`. */
const NAME = /^(?:\*\.)?(?:[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?\.)*[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?$/
const NAME_CHARS_MAX = 253

/** Converts a name to lower case and removes the trailing dot. Returns undefined if it is not a valid server name. */
export function normalizeServerName(name: string): string | undefined {
  const lower = name.toLowerCase().replace(/\.$/, '')
  return lower.length <= NAME_CHARS_MAX && NAME.test(lower) ? lower : undefined
}

/**
 * Selects the certificate for a client (RFC 6125 §6.4.3, RFC 6066 §3). It tries an exact match, then a wildcard for the
 * first label only, and falls back to the first certificate. If several have the same name, the first wins.
 */
export class SniTable<T> {
  /** The first certificate, or undefined if there is none. */
  readonly fallback: T | undefined
  readonly #exact = new Map<string, T>()
  /** Keyed by the name after `*.`. */
  readonly #wildcards = new Map<string, T>()

  constructor(entries: readonly SniEntry<T>[]) {
    this.fallback = entries[0]?.value
    for (const { names, value } of entries) {
      for (const name of names) {
        const normal = normalizeServerName(name)
        if (normal === undefined) continue
        const isWildcard = normal.startsWith('*.')
        const table = isWildcard ? this.#wildcards : this.#exact
        const key = isWildcard ? normal.slice(2) : normal
        if (!table.has(key)) table.set(key, value)
      }
    }
  }

  /**
   * @param serverName the name that the client sent by SNI, if any
   * @param findOther is asked for a valid name that no entry matches, before the fallback applies
   */
  find(serverName: string | undefined, findOther?: (name: string) => T | undefined): T | undefined {
    const name = serverName === undefined ? undefined : normalizeServerName(serverName)
    if (name === undefined || name.startsWith('*')) return this.fallback
    const parent = name.slice(name.indexOf('.') + 1)
    const listed = this.#exact.get(name) ?? (name.includes('.') ? this.#wildcards.get(parent) : undefined)
    return listed ?? findOther?.(name) ?? this.fallback
  }
}

export interface SniEntry<T> {
  readonly names: readonly string[]
  readonly value: T
}

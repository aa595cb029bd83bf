import { domainKey, type HostEntry, hostEntriesOf, isWildcard, wildcardOf } from '../keys/checks/host-entry.ts'
import type { TokenRecord } from '../model/token.ts'
import { foldHost, hostKey, hostReadings } from '../values/host-names.ts'
import type { HostRoute } from './host-routes.ts'
import type { OwnedName } from './name-conflict.ts'

/** An entry of `hosts`, with the token that lists it. */
export interface HostClaim extends HostEntry, OwnedName {}

interface IndexedClaim extends HostClaim {
  readonly isLive: boolean
}

type Indexed = Pick<TokenRecord, 'deleted' | 'hosts' | 'owner'>

/** Indexes the `hosts` of all tokens, for routing and for finding overlaps. */
export class HostClaims {
  readonly #byToken = new Map<string, readonly IndexedClaim[]>()
  /** The claims by `domainKey`, and then by `hostKey`. */
  readonly #byDomain = new Map<string, Map<string, Set<IndexedClaim>>>()

  /** Replaces a token's claims. @param record undefined if the token has been erased */
  update(token: string, record: Indexed | undefined): void {
    for (const claim of this.#byToken.get(token) ?? []) this.#remove(claim)
    this.#byToken.delete(token)
    if (record?.hosts === undefined) return
    const about = { token, owner: record.owner, isLive: record.deleted !== true }
    const claims = hostEntriesOf(record).map(entry => ({ ...entry, ...about }))
    for (const claim of claims) this.#add(claim)
    this.#byToken.set(token, claims)
  }

  /** Returns the claims of live tokens that share a host with a name or a wildcard, whatever their paths. */
  findOverlaps(name: string): readonly HostClaim[] {
    const [key, wildcard] = [hostKey(name), domainKey(name)]
    const domain = this.#byDomain.get(wildcard)
    if (domain === undefined) return []
    const groups = isWildcard(key) ? [...domain.values()] : [domain.get(key), domain.get(wildcard)]
    return groups.flatMap(claims => [...(claims ?? [])]).filter(claim => claim.isLive)
  }

  /** Lists the live and deleted tokens that list this host by name. */
  listNaming(host: string): readonly string[] {
    return [...(this.#byDomain.get(domainKey(host))?.get(hostKey(host)) ?? [])].map(({ token }) => token)
  }

  /** Returns true if a live or deleted token lists this host, by name or by a wildcard. */
  isListed(host: string): boolean {
    return this.#findMatches(host).length > 0
  }

  /**
   * Returns the routes of a host in the order in which they are tried: names before wildcards, then longer prefixes
   * first. All routes have one owner, even if an administrator's copy of a token has caused an overlap.
   *
   * @param host without port
   * @param named the live token that has the host as its name. It gets all paths that no prefix of its owner takes.
   * @returns undefined if `hosts` has no effect on this host
   */
  findRoutes(host: string, named: OwnedName | undefined): readonly HostRoute[] | undefined {
    const live = this.#findMatches(host).filter(claim => claim.isLive)
    const owner = named?.owner ?? live[0]?.owner
    const own = live.filter(claim => claim.owner === owner)
    const claims = named === undefined ? own : own.filter(({ name, prefix }) => prefix !== '' && !isWildcard(name))
    if (claims.length === 0) return undefined
    const routes = claims.map(({ prefix, token }) => ({ prefix, token }))
    if (named !== undefined) routes.push({ prefix: '', token: named.token })
    const last = routes.findIndex(({ prefix }) => prefix === '')
    return last < 0 ? routes : routes.slice(0, last + 1)
  }

  /** Returns the claims that match a host, in the order of `findRoutes`. */
  #findMatches(host: string): readonly IndexedClaim[] {
    if (this.#byDomain.size === 0) return []
    const readings = hostReadings(host).map(foldHost)
    // A star does not stand for an empty label, and a request for `*.example.com` is not one for a name.
    if (/^[.*]|^$/.test(readings[0] ?? '')) return []
    return [...readings, ...readings.map(wildcardOf)].flatMap(name =>
      [...(this.#byDomain.get(domainKey(name))?.get(hostKey(name)) ?? [])]
        .filter(claim => claim.name === name)
        .sort((a, b) => b.prefix.length - a.prefix.length || (a.token < b.token ? -1 : 1)),
    )
  }

  #add(claim: IndexedClaim): void {
    const domain = this.#byDomain.getOrInsertComputed(domainKey(claim.name), () => new Map<string, Set<IndexedClaim>>())
    domain.getOrInsertComputed(hostKey(claim.name), () => new Set()).add(claim)
  }

  #remove(claim: IndexedClaim): void {
    const domain = this.#byDomain.get(domainKey(claim.name))
    const claims = domain?.get(hostKey(claim.name))
    claims?.delete(claim)
    if (claims?.size === 0) domain?.delete(hostKey(claim.name))
    if (domain?.size === 0) this.#byDomain.delete(domainKey(claim.name))
  }
}

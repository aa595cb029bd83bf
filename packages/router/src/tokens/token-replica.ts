import type { Logger } from '@waiter/base'
import {
  findHostToken,
  foldHost,
  type HostClaim,
  HostClaims,
  type HostRoute,
  hasVersionHosts,
  hostKey,
  hostReadings,
  isSelectorInUse,
  isWildcard,
  mayHaveDomain,
  type OwnedName,
  objectOfToken,
  readTokenSummary,
  type ServicesConfig,
  STORE_PREFIXES,
  splitVersionName,
  type TokenRecord,
  type VersionName,
} from '@waiter/services'
import { findClusterToken } from '@waiter/services/cluster-names'
import { type KeyValueStore, RecordPool, StoreMirror, type Version, type Versioned } from '@waiter/store/port'
import { HostNames } from './host-names.ts'
import { KnownToken } from './known-token.ts'
import { LinkCallers } from './link-callers.ts'
import { NOTHING_STORED, type OwnerUsage, withToken } from './token-room.ts'

/** The tokens that were read last stay parsed, up to this length of their texts. */
const PARSED_CHARS_MAX = 2_000_000

/** Called for every change of a token, with the old and the new value. */
export type TokenListener = (name: string, before: KnownToken | undefined, after: KnownToken | undefined) => void

/**
 * An in-memory replica of all tokens, which routing reads. It lags a few milliseconds behind the store. It is empty
 * until `ready` resolves, and keeps its data while the store is unreachable.
 */
export class TokenReplica extends StoreMirror<KnownToken> {
  /** The wall-clock time at which this replica last saw a token change. */
  updatedAtMs: number = Date.now()
  /** The replica has all token changes up to this version of the store. */
  completeVersion: Version = 0
  /** If set, the first listing reports every token to the listeners that has `hosts`, or a dot in its name. */
  reportsDomains = false
  readonly #usages = new Map<string, OwnerUsage>()
  readonly #listeners = new Set<TokenListener>()
  readonly #hostNames = new HostNames()
  readonly #deletedNames = new HostNames()
  /** The tokens of Kubernetes objects by their short DNS names: `shop.team` for `shop`. */
  readonly #objectNames = new HostNames()
  readonly #claims = new HostClaims()
  readonly callers: LinkCallers = new LinkCallers()
  readonly #config: Pick<ServicesConfig, 'routerService'>

  constructor(store: KeyValueStore, log: Logger, config: Pick<ServicesConfig, 'routerService'> = {}) {
    const pool = new RecordPool<TokenRecord>({ parsedCharsMax: PARSED_CHARS_MAX })
    super({
      store,
      prefix: STORE_PREFIXES.tokens,
      parse: (text, version) => KnownToken.parse(text, version, pool),
      lazy: {
        skim: entry => this.#skim(entry),
        read: entry => new KnownToken(readTokenSummary(entry)!, entry.version, pool.share(entry)),
      },
      onChange: (name, before, after) => {
        this.updatedAtMs = Date.now()
        if (before !== undefined) this.#count(before, -1)
        if (after !== undefined) this.#count(after, 1)
        this.#hostNames.note(name, after?.isDeleted === false)
        this.#deletedNames.note(name, after?.isDeleted === true)
        if (config.routerService?.tokenNamespace !== undefined)
          this.#objectNames.note(name, objectOfToken(name, after?.record) !== undefined, name.split('.', 1)[0])
        this.#claims.update(name, after?.record)
        this.callers.update(name, after?.record)
        for (const listener of this.#listeners) listener(name, before, after)
        pool.release(before?.stored)
      },
      onProgress: version => {
        this.completeVersion = version
      },
      log,
    })
    this.#config = config
  }

  /**
   * Reads a host as the address of a version. A token that has exactly that name keeps it, but a wildcard does not get it.
   * The other look-ups treat such a host like the one from which it derives.
   */
  findVersionHost(host: string): VersionName | undefined {
    const address = this.#readAddress(host)
    return address !== undefined && hasVersionHosts(address.base) ? address : undefined
  }

  /** Returns the token that has a name as the address of one of its versions. A deleted token may come back, so it counts. */
  findVersionHolder(name: string): string | undefined {
    const address = splitVersionName(name)
    if (address === undefined || this.listHolders(name).length > 0) return undefined
    const { base, selector } = address
    const tokens = [
      ...this.listHolders(base),
      ...this.#deletedNames.namesOf(hostKey(base)),
      ...this.#claims.listNaming(base),
    ]
    return tokens.find(token => {
      const known = this.find(token)
      return known !== undefined && isSelectorInUse(known.record, selector)
    })
  }

  /** Lists the live tokens that have a host as their own name or DNS name, or in `hosts` without a wildcard. */
  listHolders(host: string): readonly string[] {
    const named = this.#ownersOf(hostKey(host))
    const listing = this.#claims.findOverlaps(host).filter(({ name }) => !isWildcard(name))
    const inCluster = findClusterToken(host, token => this.#findLive(token)?.owner, this.#config)
    return [...named, ...listing].map(({ token }) => token).concat(inCluster ?? [])
  }

  /** Returns the token that has a host as its own name or as its DNS name, even if it is deleted. */
  findByHost(given: string): KnownToken | undefined {
    const host = this.#baseOf(given)
    const named = findHostToken(host, {
      find: name => this.find(name),
      findIgnoringCase: folded => this.find(this.#hostNames.findOnly(folded) ?? folded),
    })
    if (named !== undefined) return named
    const token = findClusterToken(host, name => this.find(name)?.owner, this.#config)
    return token === undefined ? undefined : this.find(token)
  }

  /** Returns true if a live or deleted token has this host as its name, or lists it in `hosts`. */
  isTokenHost(host: string): boolean {
    return this.findByHost(host) !== undefined || this.#claims.isListed(this.#baseOf(host))
  }

  /**
   * Returns the routes of a host (without port), or undefined if it is no DNS name of a token and no token's `hosts` has
   * an effect on it. A DNS name counts like a token's own name, unless another token has exactly that name.
   */
  findRoutes(given: string): readonly HostRoute[] | undefined {
    const host = this.#baseOf(given)
    const inCluster = findClusterToken(host, token => this.#findLive(token)?.owner, this.#config)
    if (inCluster === undefined && !this.#claims.isListed(host)) return undefined
    const find = (token: string): OwnedName | undefined => this.#findLive(token)
    const named = findHostToken(host, {
      find,
      findIgnoringCase: folded => find(this.#hostNames.findOnly(folded) ?? folded),
    })
    if (named !== undefined || inCluster === undefined) return this.#claims.findRoutes(host, named)
    return this.#claims.findRoutes(host, find(inCluster)) ?? [{ prefix: '', token: inCluster }]
  }

  /** Returns the entries in the `hosts` of live tokens that share a host with a name or a wildcard. */
  findOverlaps(name: string): readonly HostClaim[] {
    return this.#claims.findOverlaps(name)
  }

  /**
   * Returns true if a browser may have a web page open under this host name that was served by the service of a live or
   * deleted token.
   */
  mayHavePages(host: string): boolean {
    const base = splitVersionName(host)?.base
    if (this.isTokenHost(host) || (base !== undefined && this.mayHavePages(base))) return true
    const names = [...this.#hostNames.namesOf(hostKey(host)), ...this.#deletedNames.namesOf(hostKey(host))]
    const readings = hostReadings(host).map(foldHost)
    return names.some(name => readings.includes(foldHost(name)) && this.find(name) !== undefined)
  }

  /** Returns the only live token name that differs from a normalized name (`foldHost`) in case or a trailing dot. */
  findNameIgnoringCase(folded: string): string | undefined {
    return this.#hostNames.findOnly(folded)
  }

  /** Returns the live tokens whose own names, or short DNS names, could share a host with a name. */
  findNamed(name: string): readonly OwnedName[] {
    const key = hostKey(name)
    const [, ...objects] = this.#objectNames.namesOf(key)
    return [...this.#ownersOf(key), ...objects.flatMap(token => this.#findLive(token) ?? [])]
  }

  /**
   * Returns the tokens that a host matches, if they have several owners. This happens with tokens from earlier
   * releases, and with those that were transferred or copied by administrators.
   */
  findNameCollision(hostKey: string): readonly OwnedName[] | undefined {
    const tokens = this.#ownersOf(hostKey)
    return tokens.some(({ owner }) => owner !== tokens[0]?.owner) ? tokens : undefined
  }

  /** Yields all name collisions, by host. */
  *nameCollisions(): Generator<readonly [host: string, tokens: readonly OwnedName[]]> {
    for (const key of this.#hostNames.keys()) {
      const tokens = this.findNameCollision(key)
      if (tokens !== undefined) yield [key, tokens]
    }
  }

  #readAddress(name: string): VersionName | undefined {
    const address = splitVersionName(name)
    const isAddress = address !== undefined && this.listHolders(address.base).length > 0
    return isAddress && this.listHolders(name).length === 0 ? address : undefined
  }

  #baseOf(host: string): string {
    return this.findVersionHost(host)?.base ?? host
  }

  #ownersOf(hostKey: string): readonly OwnedName[] {
    return this.#hostNames.namesOf(hostKey).flatMap(token => this.#findLive(token) ?? [])
  }

  #findLive(token: string): OwnedName | undefined {
    const known = this.find(token)
    return known === undefined || known.isDeleted ? undefined : { token, owner: known.owner }
  }

  /** Yields all tokens. They are parsed one by one, so do not collect the records. */
  *records(): Generator<[name: string, record: TokenRecord]> {
    for (const [name, { record }] of this.entries()) yield [name, record]
  }

  /** Returns an owner's storage usage. */
  usageOf(owner: string): OwnerUsage {
    return this.#usages.get(owner) ?? NOTHING_STORED
  }

  /** Indexes a token by its summary. Returns false if the token has to be parsed instead. */
  #skim(entry: Versioned): boolean {
    const summary = readTokenSummary(entry)
    if (summary === undefined) return false
    const { owner, bytes, hosts } = summary
    const name = entry.key.slice(STORE_PREFIXES.tokens.length)
    if (this.reportsDomains && mayHaveDomain(entry)) return false
    this.#count({ owner, bytes, isDeleted: false }, 1)
    this.#hostNames.note(name, true)
    if (hosts !== undefined) this.#claims.update(name, { owner, hosts })
    return true
  }

  #count({ owner, isDeleted, bytes }: Pick<KnownToken, 'owner' | 'isDeleted' | 'bytes'>, sign: 1 | -1): void {
    const usage = withToken(this.usageOf(owner), { deleted: isDeleted }, bytes, sign)
    if (usage.liveBytes + usage.deletedBytes === 0) this.#usages.delete(owner)
    else this.#usages.set(owner, usage)
  }

  /**
   * Subscribes to token changes. The first listing leaves out the tokens that have a `TokenSummary`.
   * @returns a function that unsubscribes
   */
  onChange(listener: TokenListener): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }
}

import type { Logger } from '@waiter/base'
import type { Exchange, RequestHead } from '@waiter/proxy'
import {
  type Discovery,
  domainKey,
  hostReadings,
  RAW_SERVICE_ID_PREFIX,
  STORE_PREFIXES,
  splitVersionName,
  type WaiterHeaders,
  withoutPort,
} from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'
import type { InternalGate } from '../gates/internal-gate.ts'
import type { LinkGate } from '../gates/link-gate.ts'
import { linkOf } from '../links/link-of.ts'
import type { KnownDescriptions } from '../services/known-descriptions.ts'
import { maintenanceError } from '../services/request-errors.ts'
import type { TokenReplica } from '../tokens/token-replica.ts'
import { type DescriptorCache, type Requester, Selection } from '../versions/descriptor-cache.ts'
import type { Resolution } from '../versions/resolution.ts'

/** The limit on token names that are looked up in the store for one request. */
const TOKENS_MAX = 16
const NOT_ADMITTED = Selection.refusing({
  kind: 'forbidden',
  status: 404,
  message:
    'This service is internal. Only callers inside reach it, under its internal names, and not by x-waiter-token (docs/reference/internal-services.md)',
  errorClass: 'waiter.ServiceUnknown',
  details: {},
})

export interface ServiceFinderOptions {
  readonly descriptors: Pick<DescriptorCache, 'select'>
  readonly internalGate: Pick<InternalGate, 'admits'>
  readonly linkGate: Pick<LinkGate, 'find' | 'select'>
  readonly tokens: Pick<TokenReplica, 'completeVersion' | 'find' | 'learn'>
  readonly descriptions: Pick<KnownDescriptions, 'find' | 'learn'>
  readonly store: Pick<KeyValueStore, 'get'>
  readonly log: Logger
}

/**
 * Finds the service that a request names. It reads unknown tokens from the store, because another router may have written
 * them a moment ago.
 */
export class ServiceFinder {
  readonly #options: ServiceFinderOptions

  constructor(options: ServiceFinderOptions) {
    this.#options = options
  }

  /**
   * Resolves a request's tokens among those that this router knows.
   *
   * @param pinger see `InternalGate.admits`
   */
  selectKnown(exchange: Exchange, headers: WaiterHeaders | undefined, pinger?: string): Selection {
    const link = linkOf(exchange)
    if (link !== undefined) return this.#options.linkGate.select(link, exchange.head, this.#options.descriptors)
    const selection = this.#options.descriptors.select(exchange.head, headers)
    if (!selection.isInternal || !selection.discovery.ok) return selection
    return this.#options.internalGate.admits(exchange, selection.discovery.value, pinger) ? selection : NOT_ADMITTED
  }

  /** Resolves a request's tokens. Falls back to this router's cached tokens if the store cannot be read. */
  async select(exchange: Exchange, headers: WaiterHeaders | undefined, pinger?: string): Promise<Selection> {
    const { log } = this.#options
    const { head } = exchange
    const selection = this.selectKnown(exchange, headers, pinger)
    if (!selection.namesUnknownToken) return selection
    const link = linkOf(exchange)
    const linked = link && this.#options.linkGate.find(link).names.join(',')
    const known = linked ?? (selection.discovery.ok ? selection.discovery.value.records[0]?.token : undefined)
    const names = known ?? withBases(headers?.get('token')?.split(',') ?? namesOf(head)).join(',')
    try {
      const isByHost = selection.discovery.ok
      const learned = await Promise.all([this.#learnTokens(names), isByHost && this.#learnListing(head.host)])
      return learned.includes(true) ? this.selectKnown(exchange, headers, pinger) : selection
    } catch (cause) {
      log.warn({ err: cause, token: names }, 'could not look up a token in the store; using the cached tokens')
      return selection
    }
  }

  /** Reads these tokens from the store, in case this router's watch is behind. It keeps its copies if that fails. */
  async refresh(tokens: readonly { readonly token: string }[]): Promise<void> {
    const names = tokens.map(({ token }) => token).join(',')
    try {
      await this.#learnTokens(names)
    } catch (cause) {
      this.#options.log.debug({ err: cause, token: names }, 'could not read a token again; using the cached token')
    }
  }

  /** Returns the tokens and settings that the request names, or undefined if they are invalid. */
  async discover(exchange: Exchange, headers: WaiterHeaders | undefined): Promise<Discovery | undefined> {
    const { discovery } = await this.select(exchange, headers)
    return discovery.ok ? discovery.value : undefined
  }

  /**
   * Returns the service that would serve this requester. It is for API calls that send nothing to that service.
   *
   * @param options `isLatest` selects the tokens' current version, even while an older version serves their requests
   */
  async resolve(
    exchange: Exchange,
    headers: WaiterHeaders | undefined,
    requester: Requester,
    { isLatest = false }: { readonly isLatest?: boolean } = {},
  ): Promise<Resolution> {
    const selection = await this.select(exchange, headers, requester.principal)
    const maintenance = selection.discovery.ok ? selection.discovery.value.maintenance : undefined
    if (maintenance !== undefined) return maintenanceError(maintenance)
    return isLatest ? selection.resolveLatestFor(requester) : selection.resolveFor(requester, exchange.head)
  }

  /**
   * Loads the tokens that have added a host of the same domain to their `hosts`, if this router's watch has not yet
   * delivered that write. Returns true if there was such a write.
   */
  async #learnListing(host: string): Promise<boolean> {
    if (!/^[\w.-]{1,254}$/.test(host)) return false
    const { store, tokens } = this.#options
    const knownVersion = tokens.completeVersion
    const gate = await store.get(STORE_PREFIXES.tokenGates + domainKey(host))
    if (gate === undefined || gate.version <= knownVersion) return false
    await this.#learnTokens(gate.value)
    return true
  }

  /** Loads the named tokens from the store. Returns true if any token or service is new to this router. */
  async #learnTokens(names: string): Promise<boolean> {
    const { descriptions, store, tokens } = this.#options
    let hasLearned = false
    for (const name of names.split(',').slice(0, TOKENS_MAX)) {
      const token = name.trim()
      if (token.startsWith(RAW_SERVICE_ID_PREFIX)) {
        const serviceId = token.slice(RAW_SERVICE_ID_PREFIX.length)
        if (descriptions.find(serviceId) === undefined && (await descriptions.learn(serviceId))) hasLearned = true
        continue
      }
      if (!/^[A-Za-z][\w.$-]{1,252}$/.test(token)) continue
      const entry = await store.get(STORE_PREFIXES.tokens + token)
      if (entry === undefined || (tokens.find(token)?.version ?? -1) >= entry.version) continue
      tokens.learn(token, entry.value, entry.version)
      hasLearned = true
    }
    return hasLearned
  }
}

/** Adds the names of the tokens whose versions these names may address. */
function withBases(names: readonly string[]): readonly string[] {
  return [...names, ...names.flatMap(name => splitVersionName(name.trim())?.base ?? [])]
}

/** Returns the token names that the host may stand for, both as written and in lower case. */
function namesOf({ authority, host }: RequestHead): readonly string[] {
  const written = withoutPort(authority)
  return [...new Set([written, ...hostReadings(written), ...hostReadings(host)])]
}

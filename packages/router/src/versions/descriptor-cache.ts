import { BoundedMap, type Result } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import type { RequestHead } from '@waiter/proxy'
import {
  compileNoWake,
  type DescriptorError,
  type Discovery,
  discoverService,
  type Entitlements,
  type HostRoute,
  isCacheableSelection,
  isOwnHostName,
  matchRoute,
  type NoWakeMatcher,
  namesInternalService,
  type ResolveInput,
  resolveDiscovery,
  type ServiceDescription,
  type ServiceOverrides,
  type ServicesConfig,
  type WaiterHeaders,
  withoutPort,
} from '@waiter/services'
import type { HeaderReader } from '../http/page-calls.ts'
import type { KnownToken } from '../tokens/known-token.ts'
import { routedPathOf } from '../tokens/routed-path.ts'
import type { TokenReplica } from '../tokens/token-replica.ts'
import { CachedSelections, type CacheEntry } from './cached-selections.ts'
import type { Resolution } from './resolution.ts'
import { NO_HEAD } from './traffic-splitter.ts'
import type { Choice, VersionChooser } from './version-chooser.ts'

/** The cache is cleared beyond this many results. Each is then computed again for its next request. */
const RESULTS_MAX = 20_000
const ROUTED_HOSTS_MAX = 20_000
const NO_HEADERS: WaiterHeaders = new Map()

export interface DescriptorCacheOptions {
  readonly config: ServicesConfig
  readonly tokens: TokenReplica
  readonly entitlements: Entitlements
  /** True in single-user mode, where consent is unnecessary. */
  readonly isOneUser: boolean
  readonly findServiceDescription: (serviceId: string) => ServiceDescription | undefined
  readonly findOverrides: (serviceId: string) => ServiceOverrides | undefined
  readonly versions: Pick<VersionChooser, 'choose' | 'observe' | 'forget'>
  readonly nowMs?: () => number
}

/** The requester, and whether they agreed that a service without a user runs as them. */
export interface Requester {
  /** Undefined when the token disables authentication. */
  readonly principal: string | undefined
  readonly hasConsent?: boolean
  /**
   * True if the requester only asks for the service id. The flag matters only for services that are described in
   * headers, whose lookups are not cached.
   */
  readonly isIdOnly?: boolean
}

/** Which version is wanted: the one that should serve, the tokens' current one, or the one that serves without a start. */
type Wanted = 'serving' | 'latest' | 'observed'
type Resolve = (discovery: Discovery, requester: Requester, wanted: Wanted) => Choice
type Entry = CacheEntry<Selection>
type Where = Pick<Entry, 'place' | 'name'>

interface RoutedHost {
  readonly routes: readonly HostRoute[]
  /** Ends the cache key of a host that is the address of a version. It is empty for other hosts. */
  readonly suffix: string
}

/**
 * Finds the service that a request names. Results that depend only on a token are cached until that token changes. So
 * the hot path costs one map lookup. All are dropped if a host may lead elsewhere: when any token is created or deleted,
 * or changes its owner or `hosts`.
 */
export class DescriptorCache {
  readonly #options: DescriptorCacheOptions
  readonly #byToken = new Map<string, Entry>()
  readonly #byHost = new Map<string, Entry>()
  /**
   * The routes of the hosts that tokens list in `hosts`. A wildcard matches any number of hosts, so these have their
   * own limit, and share one selection for each token. Many hosts then never evict the entries of other tokens.
   */
  readonly #routesByHost = new BoundedMap<string, RoutedHost>(ROUTED_HOSTS_MAX)
  readonly #byRoutedToken = new Map<string, Entry>()
  readonly #cached: CachedSelections<Selection>
  /** Counts the calls of `forget`. */
  #generation = 0

  constructor(options: DescriptorCacheOptions) {
    this.#options = options
    this.#cached = new CachedSelections(RESULTS_MAX, options.nowMs ?? systemClock.nowMs)
    options.tokens.onChange((name, before, after) =>
      this.forget(this.#cached.size > 0 && keepsRoutes(before, after) ? name : undefined),
    )
  }

  /**
   * Looks up the tokens and headers by which a request names its service. It runs before authentication. Clients'
   * requests go through `ServiceFinder`, which guards internal services.
   */
  select(head: RequestHead, headers: WaiterHeaders | undefined): Selection {
    const isCacheable =
      headers === undefined ||
      (isCacheableSelection(headers, this.#options.config.unsupportedHeaders) &&
        // These two headers do not describe a service, but they change the result.
        !headers.has('fallback-period-secs') &&
        !headers.has('forward-authorization'))
    if (!isCacheable) {
      const routes = this.#routesOf(head)?.routes
      return this.#discover(head, headers, undefined, routes && matchRoute(routes, routedPathOf(head)))
    }
    // A blank header names no token, so the host decides, as in `discoverService`.
    const token = headers?.get('token')?.trim() || undefined
    const place = token === undefined ? this.#byHost : this.#byToken
    // Use the name as written, because another spelling may mean another token.
    const name = token ?? head.authority
    const cached = use(place.get(name))
    if (cached !== undefined) return cached
    const routed = token === undefined ? this.#routesOf(head) : undefined
    return routed === undefined
      ? this.#discover(head, headers ?? NO_HEADERS, { place, name })
      : this.#selectByRoute(head, headers ?? NO_HEADERS, routed)
  }

  /** Returns the routes of the request's host, or undefined if only a token's own name can match it. */
  #routesOf({ authority }: RequestHead): RoutedHost | undefined {
    const cached = this.#routesByHost.get(authority)
    if (cached !== undefined) return cached
    const host = withoutPort(authority)
    const routes = this.#options.tokens.findRoutes(host)
    if (routes === undefined || isOwnHostName(host, this.#options.config)) return undefined
    const selector = this.#options.tokens.findVersionHost(host)?.selector
    const routed = { routes, suffix: selector === undefined ? '' : ` ${selector}` }
    this.#routesByHost.set(authority, routed)
    return routed
  }

  #selectByRoute(head: RequestHead, headers: WaiterHeaders, { routes, suffix }: RoutedHost): Selection {
    const token = matchRoute(routes, routedPathOf(head))
    if (token === undefined) return this.#discover(head, headers, undefined)
    const place = this.#byRoutedToken
    const name = suffix === '' ? token : token + suffix
    return use(place.get(name)) ?? this.#discover(head, headers, { place, name }, token)
  }

  /**
   * Forgets the results that depend on a token, or all of them. Call it when something other than a write of a token
   * changes how requests resolve to services.
   */
  forget(token?: string): void {
    this.#generation += 1
    if (token !== undefined) this.#cached.dropToken(token)
    else {
      this.#cached.clear()
      this.#routesByHost.clear()
    }
  }

  #discover(head: RequestHead, headers: WaiterHeaders, where: Where | undefined, routedToken?: string): Selection {
    const { config, tokens, entitlements, isOneUser, findOverrides, findServiceDescription, versions } = this.#options
    const read = new Set<string>()
    const address = tokens.findVersionHost(withoutPort(head.authority))
    const input = {
      headers,
      host: address?.base ?? head.authority,
      hostSelector: address?.selector,
      routedToken,
      findToken: (name: string) => {
        read.add(name)
        return tokens.find(name)?.record
      },
      findNameIgnoringCase: (lowerName: string) => tokens.findNameIgnoringCase(lowerName),
      config,
      entitlements,
      isOneUser,
      findOverrides,
      findServiceDescription,
    }
    const generation = this.#generation
    const resolve: Resolve = (discovery, { principal, hasConsent = false, isIdOnly = false }, wanted) => {
      // A token may have been written while the request was being authenticated.
      const isCurrent = entry?.state === 'cached' || (entry?.state === 'new' && generation === this.#generation)
      const isRemembered = isCurrent && wanted !== 'latest'
      const resolving = { ...input, requester: principal, hasConsent, isIdOnly }
      const choice = this.#resolve(discovery, resolving, { isRemembered, wanted })
      // Failures are not cached, so that a client that tries random names cannot evict useful entries.
      if (isRemembered && choice.resolution.ok) this.#cached.add(entry, () => versions.forget(choice))
      return choice
    }
    const discovery = discoverService(input)
    const isInternal = discovery.ok && namesInternalService(discovery.value, input.findToken)
    const selection = new Selection(discovery, resolve, isInternal, headers.has('version'))
    const entry: Entry | undefined = where && {
      selection,
      ...where,
      tokens: read,
      releases: [],
      state: 'new',
      isUsed: false,
    }
    return selection
  }

  #resolve(
    discovery: Discovery,
    input: ResolveInput,
    { isRemembered, wanted }: { readonly isRemembered: boolean; readonly wanted: Wanted },
  ): Choice {
    const descriptor = resolveDiscovery(discovery, input)
    if (!descriptor.ok) return { resolution: descriptor, splitter: undefined }
    const { versions } = this.#options
    if (wanted === 'observed') return versions.observe(descriptor.value, input)
    return versions.choose(descriptor.value, input, { isRemembered, isLatest: wanted === 'latest' })
  }
}

/** @param hasLabel true if the request has `x-waiter-version`, which may name a version or a tag that is new */
function namesUnknown({ source, records, version }: Discovery, hasLabel: boolean): boolean {
  if (version !== undefined) return version.found === undefined
  const record = records[0]?.record
  if (record === undefined) return source === 'host'
  return hasLabel && (record.release !== undefined || record['version-tags'] !== undefined)
}

function use(entry: Entry | undefined): Selection | undefined {
  if (entry === undefined) return undefined
  entry.isUsed = true
  return entry.selection
}

/** Returns true if no host name and no path leads to another token after this change. */
function keepsRoutes(before: KnownToken | undefined, after: KnownToken | undefined): boolean {
  if (before === undefined || after === undefined) return false
  const describe = ({ owner, isDeleted, record }: KnownToken): string =>
    JSON.stringify([owner, isDeleted, record.hosts])
  return describe(before) === describe(after)
}

/** The tokens and headers that a request names, and the service that they resolve to for each requester. */
export class Selection {
  readonly discovery: Result<Discovery, DescriptorError>
  /** True if the result depends only on the requester: no maintenance, redirect or disabled authentication applies. */
  readonly isPlain: boolean
  /** True if only the requests that `InternalGate` admits may use this selection. */
  readonly isInternal: boolean
  /** True if this router knows no token for the request, or not the version that it names. The store may. */
  readonly namesUnknownToken: boolean
  /** Undefined unless the tokens have `no-wake` rules. */
  readonly matchNoWake: NoWakeMatcher | undefined
  readonly #resolve: Resolve
  readonly #byPrincipal = new Map<string | undefined, Choice>()
  readonly #consentedByPrincipal = new Map<string | undefined, Choice>()
  #lastPrincipal: string | undefined
  #last: Choice | undefined
  #observing: Selection | undefined

  constructor(discovery: Result<Discovery, DescriptorError>, resolve: Resolve, isInternal: boolean, hasLabel = false) {
    this.discovery = discovery
    this.isInternal = isInternal
    this.#resolve = resolve
    this.matchNoWake = discovery.ok ? compileNoWake(discovery.value.metadata['no-wake']) : undefined
    this.namesUnknownToken = discovery.ok
      ? namesUnknown(discovery.value, hasLabel)
      : discovery.error.kind === 'token-not-found'
    this.isPlain =
      discovery.ok &&
      discovery.value.maintenance === undefined &&
      !discovery.value.isHttpsRedirected &&
      !discovery.value.isAuthenticationDisabled
  }

  /** Creates a selection that refuses every requester. */
  static refusing(error: DescriptorError): Selection {
    const resolution = { ok: false, error } as const
    return new Selection(resolution, () => ({ resolution, splitter: undefined }), false)
  }

  /** The same selection for `no-wake` requests. Resolving it starts no version. */
  get observing(): Selection {
    const resolve = this.#resolve
    this.#observing ??= new Selection(
      this.discovery,
      (found, user) => resolve(found, user, 'observed'),
      this.isInternal,
    )
    return this.#observing
  }

  /** Resolves the service if the requester may use it. @param head the headers that a traffic split may read */
  resolveFor(requester: Requester, head: HeaderReader = NO_HEAD): Resolution {
    const choice = this.#choiceFor(requester)
    return choice.splitter === undefined ? choice.resolution : choice.splitter.pick(head)
  }

  /** Resolves the tokens' current service, ignoring fallback to older versions. */
  resolveLatestFor(requester: Requester): Resolution {
    return this.discovery.ok ? this.#resolve(this.discovery.value, requester, 'latest').resolution : this.discovery
  }

  #choiceFor(requester: Requester): Choice {
    const { principal, hasConsent } = requester
    if (hasConsent)
      return this.#consentedByPrincipal.get(principal) ?? this.#resolveAnew(requester, this.#consentedByPrincipal)
    if (this.#last !== undefined && this.#lastPrincipal === principal) return this.#last
    const choice = this.#byPrincipal.get(principal) ?? this.#resolveAnew(requester, this.#byPrincipal)
    if (choice.resolution.ok) {
      this.#lastPrincipal = principal
      this.#last = choice
    }
    return choice
  }

  #resolveAnew(requester: Requester, byPrincipal: Map<string | undefined, Choice>): Choice {
    if (!this.discovery.ok) return { resolution: this.discovery, splitter: undefined }
    const choice = this.#resolve(this.discovery.value, requester, 'serving')
    if (choice.resolution.ok) byPrincipal.set(requester.principal, choice)
    return choice
  }
}

import { BoundedMap, type Result, type ServiceId } from '@waiter/base'
import type { RequestHead } from '@waiter/proxy'
import {
  compileNoWake,
  type Descriptor,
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
import { routedPathOf } from '../tokens/routed-path.ts'
import type { TokenReplica } from '../tokens/token-replica.ts'
import { NO_HEAD } from './traffic-splitter.ts'
import type { Choice, HeaderReader, VersionChooser } from './version-chooser.ts'

/**
 * Limits the descriptor cache. It is cleared when full, after which the next request for each service takes about 100
 * µs longer.
 */
const ENTRIES_MAX = 20_000
const NO_HEADERS: WaiterHeaders = new Map()

export interface DescriptorCacheOptions {
  readonly config: ServicesConfig
  readonly tokens: TokenReplica
  readonly entitlements: Entitlements
  /** True in single-user mode, where consent is unnecessary. */
  readonly isOneUser: boolean
  readonly findServiceDescription: (serviceId: string) => ServiceDescription | undefined
  readonly findOverrides: (serviceId: string) => ServiceOverrides | undefined
  readonly versions: Pick<VersionChooser, 'choose' | 'observe' | 'forgetAll'>
}

/** The service that was selected to serve a request. */
export interface Selected {
  readonly ok: true
  readonly value: Descriptor
  /** The tokens' current service, if an older version serves in its place. */
  readonly fallbackFrom: ServiceId | undefined
  /** Response headers that pin the client's next request to the same version. */
  readonly answerHeaders: readonly (readonly [name: string, value: string])[]
}

/** The result of resolving a request to a service. */
export type Resolution = Selected | { readonly ok: false; readonly error: DescriptorError }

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

/**
 * Finds the service that a request names. Results that depend only on a token are cached until any token changes, so
 * the hot path costs one map lookup.
 */
export class DescriptorCache {
  readonly #options: DescriptorCacheOptions
  readonly #byToken = new Map<string, Selection>()
  readonly #byHost = new Map<string, Selection>()
  /**
   * The routes of the hosts that tokens list in `hosts`. A wildcard matches any number of hosts, so these have their
   * own limit, and share one selection for each token. Many hosts then never evict the entries of other tokens.
   */
  readonly #routesByHost = new BoundedMap<string, readonly HostRoute[]>(ENTRIES_MAX)
  readonly #byRoutedToken = new Map<string, Selection>()
  #entryCount = 0
  #generation = -1

  constructor(options: DescriptorCacheOptions) {
    this.#options = options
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
    this.#forgetIfOutdated()
    if (!isCacheable) {
      const routes = this.#routesOf(head)
      return this.#discover(head, headers, undefined, routes && matchRoute(routes, routedPathOf(head)))
    }
    // A blank header names no token, so the host decides, as in `discoverService`.
    const token = headers?.get('token')?.trim() || undefined
    const selections = token === undefined ? this.#byHost : this.#byToken
    // Use the name as written, because another spelling may mean another token.
    const name = token ?? head.authority
    const cached = selections.get(name)
    if (cached !== undefined) return cached
    const routes = token === undefined ? this.#routesOf(head) : undefined
    return routes === undefined
      ? this.#discover(head, headers ?? NO_HEADERS, { selections, name })
      : this.#selectByRoute(head, headers ?? NO_HEADERS, routes)
  }

  /** Returns the routes of the request's host, or undefined if only a token's own name can match it. */
  #routesOf({ authority }: RequestHead): readonly HostRoute[] | undefined {
    const cached = this.#routesByHost.get(authority)
    if (cached !== undefined) return cached
    const host = withoutPort(authority)
    const routes = this.#options.tokens.findRoutes(host)
    if (routes === undefined || isOwnHostName(host, this.#options.config)) return undefined
    this.#routesByHost.set(authority, routes)
    return routes
  }

  #selectByRoute(head: RequestHead, headers: WaiterHeaders, routes: readonly HostRoute[]): Selection {
    const name = matchRoute(routes, routedPathOf(head))
    if (name === undefined) return this.#discover(head, headers, undefined)
    const selections = this.#byRoutedToken
    return selections.get(name) ?? this.#discover(head, headers, { selections, name }, name)
  }

  /** Clears the cache. Call it when something other than a token changes how requests resolve to services. */
  forget(): void {
    this.#generation = -1
  }

  #forgetIfOutdated(): void {
    const { generation } = this.#options.tokens
    if (this.#generation === generation && this.#entryCount < ENTRIES_MAX) return
    this.#byToken.clear()
    this.#byHost.clear()
    this.#routesByHost.clear()
    this.#byRoutedToken.clear()
    this.#options.versions.forgetAll()
    this.#entryCount = 0
    this.#generation = generation
  }

  #discover(
    head: RequestHead,
    headers: WaiterHeaders,
    place: { selections: Map<string, Selection>; name: string } | undefined,
    routedToken?: string,
  ): Selection {
    const { config, tokens, entitlements, isOneUser, findOverrides, findServiceDescription } = this.#options
    const input = {
      headers,
      host: head.authority,
      routedToken,
      findToken: (name: string) => tokens.find(name)?.record,
      findNameIgnoringCase: (lowerName: string) => tokens.findNameIgnoringCase(lowerName),
      config,
      entitlements,
      isOneUser,
      findOverrides,
      findServiceDescription,
    }
    const isRemembered = place !== undefined
    const resolve: Resolve = (discovery, { principal, hasConsent = false, isIdOnly = false }, wanted) =>
      this.#resolve(discovery, { ...input, requester: principal, hasConsent, isIdOnly }, { isRemembered, wanted })
    // Failures are not cached, so that a client that tries random names cannot evict useful entries.
    const onSuccess = (): void => {
      this.#entryCount += 1
      place?.selections.set(place.name, selection)
    }
    const discovery = discoverService(input)
    const isInternal = discovery.ok && namesInternalService(discovery.value, input.findToken)
    const selection = new Selection(discovery, resolve, onSuccess, isInternal)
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

/** The tokens and headers that a request names, and the service that they resolve to for each requester. */
export class Selection {
  readonly discovery: Result<Discovery, DescriptorError>
  /** True if the result depends only on the requester: no maintenance, redirect or disabled authentication applies. */
  readonly isPlain: boolean
  /** True if only the requests that `InternalGate` admits may use this selection. */
  readonly isInternal: boolean
  /** Undefined unless the tokens have `no-wake` rules. */
  readonly matchNoWake: NoWakeMatcher | undefined
  readonly #resolve: Resolve
  readonly #onSuccess: () => void
  readonly #byPrincipal = new Map<string | undefined, Choice>()
  readonly #consentedByPrincipal = new Map<string | undefined, Choice>()
  #lastPrincipal: string | undefined
  #last: Choice | undefined
  #observing: Selection | undefined

  constructor(
    discovery: Result<Discovery, DescriptorError>,
    resolve: Resolve,
    onSuccess: () => void,
    isInternal: boolean,
  ) {
    this.discovery = discovery
    this.isInternal = isInternal
    this.#resolve = resolve
    this.#onSuccess = onSuccess
    this.matchNoWake = discovery.ok ? compileNoWake(discovery.value.metadata['no-wake']) : undefined
    this.isPlain =
      discovery.ok &&
      discovery.value.maintenance === undefined &&
      !discovery.value.isHttpsRedirected &&
      !discovery.value.isAuthenticationDisabled
  }

  /** Creates a selection that refuses every requester. */
  static refusing(error: DescriptorError): Selection {
    const resolution = { ok: false, error } as const
    return new Selection(
      resolution,
      () => ({ resolution, splitter: undefined }),
      () => undefined,
      false,
    )
  }

  /** The same selection for `no-wake` requests. Resolving it starts no version. */
  get observing(): Selection {
    const resolve = this.#resolve
    this.#observing ??= new Selection(
      this.discovery,
      (found, user) => resolve(found, user, 'observed'),
      this.#onSuccess,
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
    if (choice.resolution.ok) {
      byPrincipal.set(requester.principal, choice)
      this.#onSuccess()
    }
    return choice
  }
}

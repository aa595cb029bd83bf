import type { HeaderPair, RequestError } from '@waiter/auth'
import { attempt, err, ok, type Result } from '@waiter/base'
import type { Exchange, OwnResponse, RequestHead } from '@waiter/proxy'
import { ALL_METHODS, LoggedExchange, type RequestContext, toRequestError } from '@waiter/router'
import { REQUEST_MESSAGES } from '@waiter/services'
import { Hono } from 'hono'
import { addAdviceRoutes } from './advice/advice-routes.ts'
import { enterApi } from './api-access.ts'
import type { ApiEnvironment, ApiParts } from './api-context.ts'
import { addInstanceRoutes } from './apps/app-instances.ts'
import { addLogRoutes } from './apps/app-logs.ts'
import { addSwitchRoutes } from './apps/app-switches.ts'
import { addAppRoutes } from './apps/apps.ts'
import { addAsyncRoutes } from './apps/async-routes.ts'
import { addEjectRoutes } from './apps/eject.ts'
import { addInstanceWatchRoutes } from './apps/instance-watch-routes.ts'
import { addPingRoutes } from './apps/ping.ts'
import { addServiceIdRoutes } from './apps/service-id.ts'
import { addServiceLogRoutes } from './apps/service-logs.ts'
import { addBuildRoutes } from './builds/build-routes.ts'
import { addNodeCheckRoute } from './builds/node-check-route.ts'
import { addCheckRoute } from './builds/token-check-route.ts'
import { addClusterRoutes } from './cluster/cluster-routes.ts'
import { addDiskRoutes } from './cluster/disk-routes.ts'
import { addDrainRoutes } from './cluster/drain-routes.ts'
import { addPlatformRoutes } from './cluster/platform-routes.ts'
import { addSnapshotRoutes } from './cluster/snapshot-routes.ts'
import { EndpointRegistry, type EndpointSpec, Endpoints } from './contract/endpoint.ts'
import { DashboardRoutes } from './dashboard/dashboard-routes.ts'
import { addAsideRoutes } from './data/aside-routes.ts'
import { addDataRoutes } from './data/data-routes.ts'
import { addQueueRoutes } from './deployments/queue-routes.ts'
import { addBasicRoutes } from './general/basic.ts'
import { addOpenApiRoutes } from './general/openapi-routes.ts'
import { addReadyRoute } from './general/ready.ts'
import { addStaticRoutes } from './general/static.ts'
import { addRegistryRoutes } from './images/registry-routes.ts'
import { addExternalMetricsRoutes } from './monitoring/external-metrics.ts'
import { addHistoryRoute } from './monitoring/history-route.ts'
import { addMetricsRoutes } from './monitoring/metrics.ts'
import { addStateRoutes } from './monitoring/state.ts'
import { addStatusRoutes } from './monitoring/status-routes.ts'
import { InstanceWatch } from './operations/instance-watch.ts'
import { addReleaseRoutes } from './releases/release-routes.ts'
import { addSecretRoutes } from './secrets/secret-routes.ts'
import { addTagRoutes } from './tags/tag-routes.ts'
import { addTaskRoutes } from './tasks/task-routes.ts'
import { addTokenDemandRoute } from './tokens/token-demand.ts'
import { addTokenListRoutes } from './tokens/token-lists.ts'
import { addTokenLockRoutes } from './tokens/token-lock.ts'
import { addTokenRoutes } from './tokens/tokens.ts'
import { addAuthRoutes } from './users/auth.ts'
import { addConsentRoutes } from './users/consent.ts'

/** The running API. */
export interface Api {
  /** The contracts of all endpoints, from which the manual's tables are generated. */
  readonly specs: readonly EndpointSpec[]
  serve(exchange: Exchange, context: RequestContext): Promise<void>
  /** Stops background work and open streams. */
  close(): void
}

/**
 * Serves Waiter's REST API on the proxy engine's exchanges, so one connection can carry both API calls and proxied
 * requests. Handlers are ordinary Hono handlers. Anything that they throw becomes an error response with a code.
 */
export function createApi(parts: ApiParts): Api {
  const app = new Hono<ApiEnvironment>()
  const watch = new InstanceWatch(parts.leader, parts.options.log)
  const dashboard = new DashboardRoutes(parts)
  const endpoints = addEndpoints(app, parts, watch, dashboard)
  // Rethrow errors so that `answerError` renders them in the format that the client accepts.
  app.onError(error => {
    throw error
  })

  const answerError = (exchange: Exchange, context: RequestContext, error: RequestError): void => {
    const { head } = exchange
    const methods = endpoints.methodsOf(head.path).join(', ') || ALL_METHODS
    const shown: RequestError =
      error.status === 405 ? { ...error, headers: [...(error.headers ?? []), ['allow', methods]] } : error
    const { token } = namedToken(head)
    // An error response reveals the token's owner, so include the token only if the request may read it.
    const isShown = token !== undefined && parts.foreignPages.refuseRecord(exchange, token) === undefined
    parts.ownAnswers.answerError(exchange, context, shown, isShown ? { token } : {})
  }

  /** Returns undefined if the handler has already responded or is streaming. */
  const answer = async (exchange: Exchange, plain: RequestContext): Promise<OwnResponse | undefined> => {
    const read = readRequest(exchange.head)
    if (!read.ok) {
      answerError(exchange, plain, read.error)
      return undefined
    }
    const waiterHeaders = parts.foreignPages.withoutOwnToken(exchange, read.value.waiterHeaders)
    const entry = await enterApi(parts, exchange, waiterHeaders, parts.options.hasPublicMetrics)
    const { answerHeaders } = entry
    if (entry.isRefused) {
      if (!exchange.isFinished) answerError(exchange, { ...plain, answerHeaders }, entry.error)
      return undefined
    }
    const { identity } = entry
    if (exchange instanceof LoggedExchange) exchange.identity = identity
    const context = { ...plain, identity, answerHeaders }
    const bindings = { exchange, context, identity, requester: identity?.principal ?? '', waiterHeaders }
    try {
      const response = await app.fetch(read.value.request, bindings)
      if (response.status === 404 && response.headers.get('x-waiter-answered') === null) {
        const isKnownPath = endpoints.methodsOf(exchange.head.path).length > 0
        answerError(exchange, context, isKnownPath ? WRONG_METHOD : NOT_FOUND)
        return undefined
      }
      if (response.headers.has('x-waiter-streamed')) return undefined
      return await toOwnResponse(response, parts.ownAnswers.headersOf(context))
    } catch (error) {
      answerFailure(exchange, context, error)
      return undefined
    }
  }

  const answerFailure = (exchange: Exchange, context: RequestContext, error: unknown): void => {
    const requestError = toRequestError(error)
    if (requestError.status >= 500) {
      parts.metrics.errors.mark(performance.now())
      parts.options.log.warn({ err: error, cid: context.cid }, 'an API call failed')
    }
    answerError(exchange, context, requestError)
  }

  return {
    specs: endpoints.specs,
    close: () => {
      watch.stop()
      dashboard.close()
    },
    serve: async (exchange, context) => {
      const { head } = exchange
      const spec = endpoints.find(head.method === 'HEAD' ? 'GET' : head.method, head.path)
      parts.metrics.onApiCall(spec === undefined ? 'other' : `${spec.method} ${spec.path}`)
      try {
        const response = await answer(exchange, context)
        if (response !== undefined && !exchange.isFinished) exchange.respond(response)
      } catch (error) {
        answerFailure(exchange, context, error)
      }
    },
  }
}

function addEndpoints(
  app: Hono<ApiEnvironment>,
  parts: ApiParts,
  watch: InstanceWatch,
  dashboard: DashboardRoutes,
): EndpointRegistry {
  const registry = new EndpointRegistry(app)
  const tagged = (tag: string) => new Endpoints(registry, parts, tag)
  addBasicRoutes(tagged('operations'), parts, call => dashboard.showPage(call))
  addReadyRoute(tagged('operations'), parts)
  dashboard.addTo(tagged('pages'))
  addAuthRoutes(tagged('authentication'), parts)
  addConsentRoutes(tagged('pages'), parts)
  addTokenRoutes(tagged('tokens'), parts)
  addTokenLockRoutes(tagged('tokens'), parts)
  addQueueRoutes(tagged('deployments'), parts)
  addTagRoutes(tagged('tokens'), parts)
  addSecretRoutes(tagged('tokens'), parts)
  addRegistryRoutes(tagged('tokens'), parts)
  addDataRoutes(tagged('data'), parts)
  addReleaseRoutes(tagged('deployments'), parts)
  addBuildRoutes(tagged('deployments'), parts)
  addNodeCheckRoute(tagged('deployments'), parts)
  addCheckRoute(tagged('deployments'), parts)
  addTaskRoutes(tagged('tasks'), parts)
  const tokenWatchers = addTokenListRoutes(tagged('tokens'), parts)
  // Register this before `/apps/:id`, which would treat `instances` as a service id.
  addInstanceWatchRoutes(tagged('instances'), parts, watch)
  addAppRoutes(tagged('services'), parts)
  addInstanceRoutes(tagged('instances'), parts)
  addLogRoutes(tagged('instances'), parts)
  addServiceLogRoutes(tagged('instances'), parts)
  addSwitchRoutes(tagged('services'), parts)
  addStateRoutes(tagged('state'), parts, { instances: watch, tokens: tokenWatchers })
  addStatusRoutes(tagged('services'), parts)
  addAdviceRoutes(tagged('services'), parts)
  addHistoryRoute(tagged('services'), parts)
  addServiceIdRoutes(tagged('services'), parts)
  addPingRoutes(tagged('services'), parts)
  addAsyncRoutes(tagged('asynchronous requests'), parts)
  addMetricsRoutes(tagged('metrics'), parts)
  addTokenDemandRoute(tagged('tokens'), parts)
  addExternalMetricsRoutes(tagged('metrics'), parts)
  addEjectRoutes(tagged('instances'), parts)
  addDrainRoutes(tagged('operations'), parts)
  addClusterRoutes(tagged('operations'), parts)
  addAsideRoutes(tagged('data'), parts)
  addDiskRoutes(tagged('operations'), parts)
  addPlatformRoutes(tagged('operations'), parts)
  addSnapshotRoutes(tagged('operations'), parts)
  addStaticRoutes(tagged('pages'))
  addOpenApiRoutes(tagged('pages'), registry.specs, parts.options.version)
  return registry
}

/** Returns the token that a call names in its query or header, for use in error responses. */
function namedToken(head: RequestHead): { readonly token?: string } {
  const token = new URLSearchParams(head.query ?? '').get('token') ?? head.get('x-waiter-token')
  return token ? { token } : {}
}

interface ReadRequest {
  readonly request: Request
  /** The `x-waiter-` headers, keyed by name without the prefix. */
  readonly waiterHeaders: ReadonlyMap<string, string>
}

/** Converts a request head for the handlers, or refuses a request that no handler could accept. */
function readRequest(head: RequestHead): Result<ReadRequest, RequestError> {
  const headers = new Headers()
  const waiterHeaders = new Map<string, string>()
  if (!METHODS.has(head.method) || head.path === '*') return err(WRONG_METHOD)
  head.forEach((name, value) => {
    headers.append(name, value)
    const lower = name.toLowerCase()
    if (lower.startsWith('x-waiter-')) waiterHeaders.set(lower.slice('x-waiter-'.length), value)
  })
  const url = `http://waiter.invalid${head.path}${head.query === null ? '' : `?${head.query}`}`
  // Access control uses the raw path, while routing uses the normalized one (`..` resolved, even if percent-encoded).
  // Refuse a path for which the two differ.
  if (!URL.canParse(url) || !isSamePath(new URL(url).pathname, head.path)) return err(NOT_FOUND)
  const method = head.method === 'HEAD' ? 'GET' : head.method
  return ok({ request: new Request(url, { method, headers }), waiterHeaders })
}

/** Compares two paths, ignoring differences in percent-encoding. */
function isSamePath(one: string, other: string): boolean {
  if (one === other) return true
  // The decoding throws if a path has an invalid percent-encoding.
  return attempt(() => decodeURI(one) === decodeURI(other)) ?? false
}

const NOT_FOUND: RequestError = { status: 404, message: REQUEST_MESSAGES['not-found'] }
const WRONG_METHOD: RequestError = { status: 405, message: 'Invalid request method' }
/** The methods that a `Request` accepts. No route uses the others (TRACE, CONNECT). */
const METHODS: ReadonlySet<string> = new Set(['GET', 'HEAD', 'POST', 'PUT', 'DELETE', 'PATCH', 'OPTIONS'])
/** The proxy engine sets the framing and connection headers itself. */
const ENGINE_HEADERS: ReadonlySet<string> = new Set([
  'content-length',
  'transfer-encoding',
  'connection',
  'x-waiter-answered',
])

async function toOwnResponse(response: Response, own: readonly HeaderPair[]): Promise<OwnResponse> {
  // If the handler has set an `x-waiter-` debug header itself, drop the router's value, so that it is not sent twice.
  const headers = own.filter(([name]) => !name.startsWith('x-waiter-') || !response.headers.has(name))
  response.headers.forEach((value, name) => {
    if (name !== 'set-cookie' && !ENGINE_HEADERS.has(name)) headers.push([name, value])
  })
  // Put the handler's `set-cookie` headers before the login cookie, because simple clients read only the first one.
  headers.unshift(...response.headers.getSetCookie().map((value): HeaderPair => ['set-cookie', value]))
  return { status: response.status, headers, body: new Uint8Array(await response.arrayBuffer()) }
}

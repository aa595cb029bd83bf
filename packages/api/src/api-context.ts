import { type ClientFacts, type HeaderPair, type Identity, type RequestAuthentication, schemeOf } from '@waiter/auth'
import { WaiterError } from '@waiter/base'
import type { LeaderLink } from '@waiter/protocol'
import type { Exchange, ProxyStats } from '@waiter/proxy'
import {
  type AdmissionGates,
  type AsyncRequests,
  type BackendFields,
  type ClusterLink,
  type Consents,
  type CorsGate,
  contentTypeOf,
  type Drain,
  type ForeignPages,
  type InternalGate,
  type Interstitials,
  type KnownDescriptions,
  type OwnAnswers,
  type RequestContext,
  type RouterGossip,
  type RouterMetrics,
  type ServiceFinder,
  type ServiceTable,
  type TokenReplica,
  type UseRecorder,
} from '@waiter/router'
import {
  isPermitted,
  mayInspect,
  type RolloutReader,
  roleTowards,
  type ServiceDescription,
  type WithdrawalRecord,
} from '@waiter/services'
import type { StoreMirror } from '@waiter/store/port'
import type { Context } from 'hono'
import type { ApiOptions } from './api-options.ts'
import type { Overview } from './status/overview.ts'
import type { OverrideService } from './writers/override-service.ts'
import type { SuspensionService } from './writers/suspension-service.ts'
import type { TokenService } from './writers/token-service.ts'

/** The parts of the router that API handlers use. */
export interface ApiParts {
  readonly options: ApiOptions
  readonly table: ServiceTable
  readonly tokens: TokenReplica
  readonly tokenService: TokenService
  readonly versionUse: Pick<UseRecorder, 'read'>
  readonly overrides: OverrideService
  readonly suspensions: SuspensionService
  readonly descriptions: KnownDescriptions
  readonly drain: Drain
  /** Undefined if gossip is off. */
  readonly gossip: RouterGossip | undefined
  readonly metrics: RouterMetrics
  readonly errorCounts: () => ReadonlyMap<string, number>
  readonly stats: () => ProxyStats | undefined
  readonly rollouts: RolloutReader
  /** The withdrawals of all tokens, which the leader copies from the rollout records. */
  readonly withdrawals: StoreMirror<WithdrawalRecord>
  /** Undefined until the router is connected. */
  readonly leader: () => LeaderLink | undefined
  readonly internalGate: InternalGate
  readonly finder: Pick<ServiceFinder, 'discover' | 'resolve' | 'select'>
  readonly admission: Pick<AdmissionGates, 'isOpen' | 'refuseEarly' | 'refuseLogin'>
  readonly authentication: RequestAuthentication
  readonly clientFacts: ClientFacts
  readonly foreignPages: ForeignPages
  readonly cors: CorsGate
  readonly consents: Pick<Consents, 'issue' | 'read'>
  readonly interstitials: Pick<Interstitials, 'state'>
  readonly backendFields: BackendFields
  readonly ownAnswers: OwnAnswers
  readonly asyncRequests: AsyncRequests
  /** Returns the URL at which this client reaches the API. */
  readonly apiUrlOf: (exchange: Exchange) => string
  /** Loads the overview on first use. */
  readonly overview: () => Promise<Overview>
}

/** The values that every handler gets with its request. */
export interface ApiBindings {
  readonly exchange: Exchange
  readonly context: RequestContext
  /** Undefined on paths without authentication. */
  readonly identity: Identity | undefined
  /** The principal of the authenticated user; empty when there is none. */
  readonly requester: string
  readonly waiterHeaders: ReadonlyMap<string, string>
}

export interface ApiEnvironment {
  readonly Bindings: ApiBindings
}

export type ApiCall = Context<ApiEnvironment>

/** Returns the values of each query parameter, in order. */
export function queryOf(call: ApiCall): Map<string, string[]> {
  return new Map(Object.entries(call.req.queries()).map(([name, values = []]) => [name, values]))
}

/** Returns the values of `include=a&include=b` as a set. */
export function includesOf(call: ApiCall): ReadonlySet<string> {
  return new Set((call.req.queries('include') ?? []).flatMap(value => value.split(',')))
}

/** @throws WaiterError WTR_STARTING (503) while the router is not connected yet */
export function leaderOf(parts: ApiParts): LeaderLink {
  const link = parts.leader()
  if (link !== undefined) return link
  throw new WaiterError('this router is still starting', { code: 'WTR_STARTING', status: 503, retryable: true })
}

export function clusterOf(parts: ApiParts): ClusterLink {
  const { cluster } = parts.options
  if (cluster !== undefined) return cluster
  throw new WaiterError('this router knows no control nodes', { code: 'WTR_CONTROL_UNREACHABLE', status: 503 })
}

/** Returns the requester's user name in the form that tokens use. */
export function userOf(call: ApiCall): string {
  return call.env.identity?.user ?? ''
}

/** Returns true if the requester may manage services that run as this user. */
export function mayManage(call: ApiCall, { options }: ApiParts, user: string): boolean {
  return isPermitted('control', roleTowards(call.env.requester, user, options.entitlements))
}

/** Returns true if the requester may see this service's environment values and logs. */
export function mayLookInside(call: ApiCall, { options }: ApiParts, description: ServiceDescription): boolean {
  return mayInspect(call.env.requester, description, options.entitlements)
}

/**
 * Returns the user whose view is shown. Administrators may name another user in `x-view-as-user`.
 *
 * @throws WaiterError WTR_FORBIDDEN (401) if anyone else does so
 */
export function viewerOf(call: ApiCall, { options }: ApiParts): string {
  const { requester } = call.env
  const viewer = call.req.header('x-view-as-user') ?? ''
  if (viewer === '' || viewer === options.entitlements.nameOf(requester)) return requester
  if (options.entitlements.mayAdminister(requester)) return viewer
  const details = { 'view-as-user': viewer }
  throw new WaiterError('Only administrators may view as another user', { code: 'WTR_FORBIDDEN', status: 401, details })
}

/** @throws WaiterError WTR_FORBIDDEN when the requester may not manage services that run as this user */
export function requireManager(call: ApiCall, parts: ApiParts, user: string): void {
  if (!mayManage(call, parts, user)) throw notManager(user, 403)
}

/** Creates the error for a requester who may not manage services that run as this user. */
export function notManager(user: string, status: number): WaiterError {
  const details = { 'run-as-user': user }
  return new WaiterError('User not allowed to manage this service', { code: 'WTR_FORBIDDEN', status, details })
}

/** @throws WaiterError WTR_FORBIDDEN (403) unless the requester is an administrator */
export function requireAdministrator(call: ApiCall, { options }: ApiParts): void {
  if (isPermitted('administrator', roleTowards(call.env.requester, undefined, options.entitlements))) return
  throw new WaiterError('Only administrators may do this', { code: 'WTR_FORBIDDEN', status: 403 })
}

export function serviceNotFound(id: string): WaiterError {
  return new WaiterError('Service not found', {
    code: 'WTR_NO_SUCH_SERVICE',
    status: 404,
    details: { 'service-id': id },
  })
}

/** Returns the scheme and authority that the client used, for links in responses. */
export function baseUrlOf(call: ApiCall): string {
  const { exchange } = call.env
  return `${schemeOf(exchange)}://${exchange.head.authority}`
}

/** A handler returns this marker after it has responded directly on the exchange. */
export function takenOver(): Response {
  return new Response(null, { headers: { 'x-waiter-streamed': 'true' } })
}

/** Returns a copy of a stored record with its time in ISO 8601. */
export function withIsoTime<Stored extends { readonly time: number }>(
  stored: Stored,
): Omit<Stored, 'time'> & { readonly time: string } {
  return { ...stored, time: new Date(stored.time).toISOString() }
}

/**
 * Creates a JSON response. The header `x-waiter-answered` marks it as coming from a handler, so that a handler's 404 is
 * not mistaken for the 404 of an unknown path.
 */
export function answer(call: ApiCall, status: number, body: unknown, headers: Record<string, string> = {}): Response {
  return call.json(body as never, status as never, { ...headers, 'x-waiter-answered': 'true' })
}

/** Creates a 200 response with a text body. */
export function answerText(call: ApiCall, text: string, mediaType = 'text/plain'): Response {
  return call.body(text, 200, { 'content-type': contentTypeOf(mediaType, text) })
}

/** Adds headers to the response that the handler returns. */
export function addHeaders(call: ApiCall, headers: readonly HeaderPair[]): void {
  for (const [name, value] of headers) call.header(name, value, { append: true })
}

/** Returns true if the caller of a public path is authenticated. Only users may see token and service names. */
export async function isLoggedIn({ env }: ApiCall, parts: ApiParts): Promise<boolean> {
  if (env.identity !== undefined) return true
  const { kind } = await parts.authentication.authenticate(env.exchange, env.waiterHeaders, undefined)
  return kind === 'known'
}

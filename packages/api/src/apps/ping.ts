import type { RequestError } from '@waiter/auth'
import { err, ok, quoteWord, type Result } from '@waiter/base'
import { askRouters, debugHeadersOf, requestErrorOf, type ServiceRuntime, visibleDetails } from '@waiter/router'
import {
  chooseStarter,
  type Descriptor,
  type DescriptorError,
  type Discovery,
  findWithdrawal,
  isDescriptionHeader,
  isOfFormerOwner,
  mergeDefaults,
  stopsBeforeStart,
} from '@waiter/services'
import { type ApiCall, type ApiParts, addHeaders, answer, mayLookInside } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { flag, include, text } from '../contract/query.ts'
import { FOR_OWNER, pingSchema } from '../schemas/ping.ts'
import { type PingResult, pingService } from './ping-service.ts'
import { visibleDescription } from './visible-description.ts'

/** How long the routers get to agree on the service's state after the ping's response. */
const AGREE_TIMEOUT_MS = 5_000
/** Extra time for the round trip of a query to the routers. */
const ROUND_TRIP_MS = 1_000

const INCOMPLETE: ReadonlySet<DescriptorError['kind']> = new Set(['invalid-description', 'unknown-service'])

const NO_SERVICE = {
  'service-description': null,
  'service-state': { 'exists?': false, 'healthy?': false, 'service-id': null, status: 'Inactive' },
}

/** Registers `/waiter-ping`, which checks whether the request's service responds to its health check. */
export function addPingRoutes(endpoints: Endpoints, parts: ApiParts): void {
  for (const method of ['get', 'post'] as const)
    endpoints.add(
      {
        method,
        path: '/waiter-ping',
        summary: 'Start the selected service if needed, and check its health',
        description: '200 also if it does not. `x-waiter-timeout` (ms, 300000 when absent) limits the whole.',
        access: 'use',
        query: {
          exclude: text('`service-state`: do not ask all routers.'),
          'for-owner': flag(FOR_OWNER),
          include: include('include', ['fallback']),
        },
        answers: {
          200: { description: 'What became of it.', json: pingSchema },
          [method === 'get' ? 301 : 307]: { description: 'The token has `https-redirect`.', json: pingSchema },
        },
      },
      ({ call, query }) =>
        ping(parts, call, {
          isLatest: !query.include.has('fallback'),
          hasState: query.exclude !== 'service-state',
          isForOwner: query['for-owner'],
        }),
    )
}

interface PingQuery {
  readonly isLatest: boolean
  readonly hasState: boolean
  readonly isForOwner: boolean
}

async function ping(parts: ApiParts, call: ApiCall, { isLatest, hasState, isForOwner }: PingQuery): Promise<Response> {
  const { exchange, context, identity, waiterHeaders } = call.env
  // Both the user and the service come from this one reading, because the token may be written at any moment.
  const selection = await parts.finder.select(exchange, waiterHeaders, identity?.principal)
  const discovery = selection.discovery.ok ? selection.discovery.value : undefined
  const token = waiterHeaders.get('token') ?? discovery?.records[0]?.token
  const refuse = (result: PingResult): Response =>
    call.json({
      'ping-response': renderResult(parts, call, result, { token, serviceId: null, isInsider: false }),
      ...NO_SERVICE,
    })
  const early = discovery && parts.admission.refuseEarly(exchange, discovery)
  if (early !== undefined && early.status >= 400) return refuse({ result: 'waiter-response', error: early })
  const owner = isForOwner ? chooseOwner(parts, call, discovery) : ok(undefined)
  if (!owner.ok) return refuse({ result: 'descriptor-error', error: owner.error })
  const requester = { principal: owner.value ?? identity?.principal }
  const resolution =
    isLatest || owner.value !== undefined
      ? selection.resolveLatestFor(requester)
      : selection.resolveFor(requester, exchange.head)
  // Skip the HTTPS redirect if the token lacks required parameters, so that the caller immediately learns which ones.
  const isIncomplete = !resolution.ok && INCOMPLETE.has(resolution.error.kind)
  if (discovery !== undefined && early !== undefined && !isIncomplete) return redirect(parts, call, early, discovery)
  if (!resolution.ok) return refuse({ result: 'descriptor-error', error: requestErrorOf(resolution.error) })
  const descriptor = resolution.value
  const runtime = parts.table.open(descriptor.definition)
  const result = refuseWithdrawn(parts, descriptor) ?? (await pingService(parts, call, runtime, descriptor))
  // The token's current owner controls the web pages that its service serves. If a former owner opens such a page, its
  // scripts must not use the visitor's login to read the instance output of the former owner's version.
  const isInherited = discovery !== undefined && isOfFormerOwner(discovery, descriptor.discovery)
  const isInsider =
    mayLookInside(call, parts, descriptor.effective) && !(isInherited && parts.foreignPages.isPageOfToken(exchange))
  addHeaders(call, debugHeadersOf(context, runtime.id))
  return call.json({
    'ping-response': renderResult(parts, call, result, { token, serviceId: runtime.id, isInsider }),
    'service-description': visibleDescription(descriptor.core, isInsider),
    'service-state': hasState ? await agree(parts, runtime, result) : { result: 'excluded', 'service-id': runtime.id },
    'started-for': owner.value,
  })
}

/** Returns the user whose service the ping goes to in place of the caller's. That is usually the token's owner. */
function chooseOwner(
  { options: { entitlements, services: config } }: ApiParts,
  { env: { identity, waiterHeaders } }: ApiCall,
  discovery: Discovery | undefined,
): Result<string | undefined, RequestError> {
  const [first] = discovery?.records ?? []
  if (first === undefined || identity === undefined) return ok(undefined)
  if (discovery?.sources.length !== 1 || [...waiterHeaders.keys()].some(isDescriptionHeader))
    return err({ status: 400, message: 'for-owner takes one token, and no headers that describe a service' })
  return ok(chooseStarter(first.record, { requester: identity.principal, entitlements, config }))
}

/** A withdrawn version that must not run beside the last good one gets no instance, so its ping would only time out. */
function refuseWithdrawn({ options, rollouts }: ApiParts, descriptor: Descriptor): PingResult | undefined {
  const { token } = findWithdrawal(descriptor, name => rollouts.find(name)) ?? {}
  const isBarred = descriptor.discovery.records.some(({ record }) => stopsBeforeStart(record, options.services))
  if (token === undefined || !isBarred) return undefined
  const message = `This version was withdrawn, so it gets no instance. See: waiter status ${quoteWord(token)}`
  return { result: 'waiter-response', error: { status: 503, message, details: { 'service-id': descriptor.serviceId } } }
}

/**
 * Redirects a ping to HTTPS. The response body also shows the redirect that a direct request for the service's health
 * check URL would get.
 */
function redirect({ options }: ApiParts, call: ApiCall, error: RequestError, { template }: Discovery): Response {
  const { location = '' } = Object.fromEntries(error.headers ?? [])
  const origin = location.split('/', 3).join('/')
  const headers = { location: `${origin}${mergeDefaults(template, options.services)['health-check-url']}` }
  const response = { result: 'waiter-response', status: 301, body: '', headers }
  return answer(call, error.status, { 'ping-response': response, ...NO_SERVICE }, { location })
}

interface Pinged {
  readonly token: string | undefined
  readonly serviceId: string | null
  /** True if the caller may see the output of instances. */
  readonly isInsider: boolean
}

/** Renders a ping's result. A Waiter error is shown as the JSON response that an ordinary request would receive. */
function renderResult(parts: ApiParts, call: ApiCall, result: PingResult, { isInsider, ...about }: Pinged): object {
  if (!('error' in result)) return result
  const { error, ...rest } = result
  const { exchange, context } = call.env
  const { ownAnswers } = parts
  const visible = { ...error, details: visibleDetails(error.details ?? {}, isInsider) }
  const { status, message, details } = ownAnswers.asShown(visible, context)
  const body = ownAnswers.errorJson(exchange, context, visible, { ...about, instanceId: rest.instance?.id ?? null })
  return { ...rest, status, body, headers: { 'content-type': 'application/json' }, message, details }
}

/**
 * Collects the service's state from all routers. If the ping got a response, first waits briefly until every router
 * sees the service as existing or healthy.
 */
async function agree(parts: ApiParts, runtime: ServiceRuntime, ping: PingResult): Promise<Record<string, unknown>> {
  const isSettled = ping.result === 'timed-out' || ping.result === 'waiter-response'
  const timeoutMs = isSettled ? 0 : AGREE_TIMEOUT_MS
  const goal = ping.instance === undefined ? 'exist' : 'healthy'
  const link = parts.leader()
  const argument = { serviceId: runtime.id, goal, timeoutMs } as const
  const asked = link && (await askRouters(link, 'await', argument, timeoutMs + ROUND_TRIP_MS).catch(() => undefined))
  // Without a leader, report only this router's view.
  const { exists, isHealthy } = parts.table.statusOf(runtime.id)
  const answers = asked === undefined ? [{ exists, isHealthy }] : [...asked.answers.values()]
  const allHealthy = answers.every(answer => answer.isHealthy)
  const status = runtime.summary?.status ?? 'Starting'
  return {
    'exists?': answers.every(answer => answer.exists),
    'healthy?': allHealthy,
    'service-id': runtime.id,
    status: ping.result === 'timed-out' && !allHealthy ? 'Starting' : status,
  }
}

import { WaiterError } from '@waiter/base'
import {
  type AsyncAbout,
  AsyncCall,
  AsyncFollowUp,
  type AsyncTicket,
  type CallAnswer,
  debugHeadersOf,
  fieldsOfLines,
  InstanceAddresses,
  type InstancePlace,
  VARY,
  viaOf,
} from '@waiter/router'
import {
  authorizePinned,
  authorizeRequest,
  computeRequestTimeouts,
  pinnedVersionOf,
  type TokenDefaults,
} from '@waiter/services'
import { endsAsyncRequest } from '@waiter/slots'
import { type ApiCall, type ApiParts, leaderOf, takenOver } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'

const DESCRIPTION = 'The address is what a service’s answer 202 had as `location`; it is sealed, and cannot be made up.'

/** `/waiter-async/v2/…`: any router forwards these calls to the instance that works on the request. */
export function addAsyncRoutes(endpoints: Endpoints, parts: ApiParts): void {
  const { options, table } = parts
  const leader = () => leaderOf(parts)
  const nowMs = () => performance.now()
  const addresses = new InstanceAddresses({ table, leader, nowMs })
  const followUp = new AsyncFollowUp({
    requests: () => parts.asyncRequests,
    leader: parts.leader,
    nowMs,
    log: options.log,
  })
  const handle = (call: ApiCall, about: AsyncAbout): Promise<Response> =>
    serveCall(parts, call, about, { addresses, followUp })

  for (const method of ['get', 'delete'] as const)
    endpoints.add(
      {
        method,
        path: '/waiter-async/v2/status/*',
        summary: method === 'get' ? 'How does an asynchronous request go?' : 'Have an asynchronous request cancelled',
        description: DESCRIPTION,
        access: 'use',
        answers:
          method === 'get'
            ? {
                200: { description: 'It is worked on. The body is the service’s.' },
                303: { description: '`location` is where the result is.' },
                307: { description: 'The instance has ended, and `location` is the application’s own address.' },
                410: { description: 'The service, or Waiter, knows nothing of it any more.' },
              }
            : {
                200: { description: 'It is cancelled.' },
                204: { description: 'It is cancelled.' },
                405: { description: 'The service does not cancel.' },
              },
      },
      ({ call }) => handle(call, 'status'),
    )
  for (const method of ['get', 'post', 'put', 'delete', 'patch'] as const)
    endpoints.add(
      {
        method,
        path: '/waiter-async/v2/result/*',
        summary: 'The result of an asynchronous request, which is over with that',
        description: DESCRIPTION,
        access: 'use',
        answers: { 200: { description: 'As the service answers.' } },
      },
      ({ call }) => handle(call, 'result'),
    )
}

async function serveCall(
  parts: ApiParts,
  call: ApiCall,
  about: AsyncAbout,
  { addresses, followUp }: { readonly addresses: InstanceAddresses; readonly followUp: AsyncFollowUp },
): Promise<Response> {
  const { options } = parts
  const { exchange, context, identity, waiterHeaders } = call.env
  const { head } = exchange
  const { tickets } = parts.asyncRequests
  const read = tickets.read(head.path, head.query)
  if (read?.about !== about) throw unknownRequest()
  const { ticket } = read
  const place = await addresses.find(ticket.serviceId, ticket.instanceId)
  if (place === undefined) return answerWithoutInstance(parts, ticket)
  authorize(parts, call, ticket, place)
  const runtime = parts.table.open(place.definition)
  runtime.touch()
  const { backendFields } = parts
  const mode = ticket.authorizationMode ?? 'waiter'
  const authorization = await backendFields.authorizationIn(mode, exchange)
  // With tracing on, the proxy drops the client's trace headers in order to send its own. Waiter creates no span for
  // calls to an async request's URL, so forward the client's headers unchanged.
  let traceLines = ''
  if (options.tracer !== undefined)
    head.forEach((name, value) => {
      if (/^trace(?:parent|state)$/i.test(name) && /^[\t -~]*$/.test(value))
        traceLines += options.renderHeader(name, value.trim())
    })
  const requestLines =
    backendFields.linesOf({ exchange, runtime, identity, authorization }) +
    options.renderHeader('x-cid', context.cid) +
    traceLines
  const base = { protocol: place.definition.effective['backend-proto'], host: place.host, port: place.port, target: '' }
  const onAnswered = (answer: CallAnswer): void => {
    if (endsAsyncRequest({ about, method: head.method, ...answer })) followUp.onOver(ticket)
    else if (about === 'status' && head.method === 'GET' && isWorking(answer))
      followUp.onWorking(ticket, { runtime, base, headers: () => fieldsOfLines(requestLines) })
  }
  const timeouts = computeRequestTimeouts({
    headers: waiterHeaders,
    timeouts: timeoutsOf(options.services.token.defaults),
  })
  new AsyncCall({
    exchange,
    about,
    ticket,
    tickets,
    place,
    requestLines,
    responseLines: [
      ...(context.answerHeaders ?? []),
      ...debugHeadersOf(context, ticket.serviceId),
      ['x-cid', context.cid] as const,
      ['via', viaOf('1.1', options)] as const,
      VARY,
      ...parts.foreignPages.sandboxHeaders(exchange, ticket.token),
    ]
      .map(([name, value]) => options.renderHeader(name, value))
      .join(''),
    renderHeader: options.renderHeader,
    connectTimeoutMs: options.connectTimeoutMs,
    timeouts,
    onAnswered,
    answerError: error =>
      parts.ownAnswers.answerError(exchange, context, error, {
        serviceId: ticket.serviceId,
        instanceId: ticket.instanceId,
      }),
  }).start()
  return takenOver()
}

/**
 * Returns true if the instance's HTTP status means that an async request is still in progress. The router's own status
 * poll uses the same test (rule AS2).
 */
function isWorking({ status }: CallAnswer): boolean {
  return status === 200 || status === 202
}

/** Authorizes the call in the same way as any request to the service. */
function authorize(parts: ApiParts, call: ApiCall, ticket: AsyncTicket, { definition }: InstancePlace): void {
  const { isOpen: isAuthenticationDisabled, isPreauthorized, token } = ticket
  const record = token ? parts.tokens.find(token)?.record : undefined
  const isInternal = definition.core.internal === true || record?.internal === true
  if (isInternal && !parts.internalGate.admitsTo(call.env.exchange, { token: token ?? '', owner: record?.owner ?? '' }))
    throw unknownRequest()
  const needsLogin = !isAuthenticationDisabled && token !== undefined
  const refusal = needsLogin ? parts.foreignPages.refuseTicket(call.env.exchange, token) : undefined
  if (refusal !== undefined) throw new WaiterError(refusal.message, { code: 'WTR_FORBIDDEN', status: refusal.status })
  const about = { isAuthenticationDisabled, isPreauthorized, effective: definition.effective }
  const [requester, { entitlements }] = [call.env.identity?.principal, parts.options]
  const pinned = pinnedVersionOf(definition.core)
  // The version may have been closed since the address was made.
  const ofVersion = pinned && authorizePinned(pinned, parts.tokens.find(pinned.token)?.record, requester, entitlements)
  const verdict = ofVersion?.ok === false ? ofVersion : authorizeRequest(about, requester, entitlements)
  if (verdict.ok) return
  const { message, status, details } = verdict.error
  throw new WaiterError(message, { code: 'WTR_FORBIDDEN', status, details })
}

function timeoutsOf(defaults: TokenDefaults): Parameters<typeof computeRequestTimeouts>[0]['timeouts'] {
  return {
    queueTimeoutMs: defaults['queue-timeout-ms'],
    socketTimeoutMs: defaults['socket-timeout-ms'],
    streamingTimeoutMs: defaults['streaming-timeout-ms'],
  }
}

function unknownRequest(): WaiterError {
  return new WaiterError('No such asynchronous request: use the location of the answer as it is', {
    code: 'WTR_NO_SUCH_ASYNC_REQUEST',
    status: 404,
  })
}

/** An application that owns its paths was not written for Waiter, and may keep its jobs in a database. So it answers itself. */
function answerWithoutInstance(
  { tokens }: ApiParts,
  { serviceId, instanceId, token, location }: AsyncTicket,
): Response {
  if (token && tokens.find(token)?.record['own-paths'] === true) {
    // A browser would take the beginning of such a path for the name of another host.
    const path = /^\/[/\\]/.test(location) ? `/.${location}` : location
    return new Response(null, { status: 307, headers: { location: path, 'cache-control': 'no-store' } })
  }
  throw new WaiterError('The instance that worked on this request has ended', {
    code: 'WTR_ASYNC_INSTANCE_GONE',
    status: 410,
    details: { 'service-id': serviceId, 'instance-id': instanceId },
  })
}

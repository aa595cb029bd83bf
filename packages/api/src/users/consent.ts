import { type Identity, localPath, targetOf } from '@waiter/auth'
import { WaiterError } from '@waiter/base'
import { CONSENT_COOKIE, CONSENT_PATH, INTERSTITIAL_PATH } from '@waiter/router'
import { type ConsentGrant, type Descriptor, findConsentProblem, withBypass, writeConsent } from '@waiter/services'
import { z } from 'zod'
import { type ApiCall, type ApiParts, answerText } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { text } from '../contract/query.ts'
import { renderConsent, renderInterstitial } from './pages.ts'

/** The size limit of the consent form, which has only two short fields. */
const FORM_BYTES_MAX = 16 * 1024

/** Registers `/waiter-consent`, `/waiter-consent-cookie` and `/waiter-interstitial`. */
export function addConsentRoutes(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.route(
    {
      method: 'get',
      path: `${INTERSTITIAL_PATH}/*`,
      summary: 'The page that waits for a service to start, then goes to the path behind',
      access: 'user',
      answers: { 200: { description: 'The page.', media: ['text/html'] } },
    },
    async call => {
      const { head } = call.env.exchange
      const query = withBypass(head.query, Date.now())
      const target = targetOf(localPath(head.path.slice(INTERSTITIAL_PATH.length)), query)
      const { html, headers } = renderInterstitial(target, head.host)
      return call.body(html, 200, headers)
    },
  )

  endpoints.route(
    {
      method: 'get',
      path: `${CONSENT_PATH}/*`,
      summary: 'Asks whether the service of this host may run as you',
      access: 'user',
      answers: { 200: { description: 'The page.', media: ['text/html'] } },
    },
    async call => {
      const { head } = call.env.exchange
      if (head.path === CONSENT_PATH)
        throw new WaiterError('Invalid request method', { code: 'WTR_WRONG_METHOD', status: 405 })
      const identity = identityOf(call)
      const descriptor = await describe(call, parts, identity)
      const [found] = descriptor?.discovery.records ?? []
      if (descriptor === undefined || found === undefined) throw refused('Unable to load description for token')
      const { html, headers } = renderConsent({
        token: found.token,
        owner: found.record.owner,
        user: identity.user,
        cmd: descriptor.core.cmd ?? '',
        version: descriptor.core.version ?? '',
        serviceId: descriptor.serviceId,
        target: targetOf(localPath(head.path.slice(CONSENT_PATH.length)), head.query),
      })
      return call.body(html, 200, headers)
    },
  )

  endpoints.route(
    {
      method: 'post',
      path: CONSENT_PATH,
      summary: 'What that page sends: a form with `mode` and `service-id`',
      access: 'user',
      query: { path: text('The path of the application, if tokens share the host by path prefixes.') },
      answers: { 200: { description: 'The answer brings the cookie.', media: ['text/plain'] } },
    },
    call => takeConsent(call, parts),
  )

  endpoints.route(
    {
      method: 'get',
      path: '/waiter-consent-cookie',
      summary: 'What you agreed to',
      access: 'user',
      answers: {
        200: {
          description: 'Null: nothing.',
          json: z.strictObject({
            'x-waiter-consent': z
              .strictObject({ 'raw-content': z.unknown(), 'formatted-content': z.looseObject({ mode: z.string() }) })
              .nullable(),
          }),
        },
      },
    },
    call => {
      const grant = parts.consents.read(call.env.exchange, identityOf(call))
      return call.json({ [CONSENT_COOKIE]: grant === undefined ? null : renderGrant(grant) })
    },
  )
}

async function takeConsent(call: ApiCall, parts: ApiParts): Promise<Response> {
  const { exchange } = call.env
  const { head } = exchange
  const identity = identityOf(call)
  const form = await readForm(call)
  const descriptor = await describe(call, parts, identity)
  const isHttps = parts.clientFacts.isHttps(exchange)
  const problem = findConsentProblem({
    scheme: isHttps ? 'https' : 'http',
    authority: head.authority,
    origin: head.get('origin'),
    referer: head.get('referer'),
    requestedWith: head.get('x-requested-with'),
    mode: form.get('mode'),
    serviceId: form.get('service-id'),
    expectedServiceId: descriptor?.serviceId,
  })
  const [found] = descriptor?.discovery.records ?? []
  if (problem !== undefined) throw refused(problem)
  if (descriptor === undefined || found === undefined) throw refused('Unable to load description for token')
  // A token with a `run-as-user` needs no consent. Refuse consents that its own web pages submit, or the owner could
  // collect them now and later change the token to run as the visitor.
  if (descriptor.runAsUserSource === 'token' && parts.foreignPages.isPageOfToken(exchange))
    throw refused('This token names a run-as-user, so it needs no consent')
  const issuedAtMs = Date.now()
  const grant: ConsentGrant =
    form.get('mode') === 'token'
      ? { mode: 'token', issuedAtMs, token: found.token, owner: found.record.owner }
      : { mode: 'service', issuedAtMs, serviceId: descriptor.serviceId }
  const [name, value] = parts.consents.issue(grant, identity, isHttps)
  call.header(name, value)
  return answerText(call, `Added cookie ${CONSENT_COOKIE}`)
}

/** Resolves the host's token to the service that would run as this user. */
async function describe(call: ApiCall, parts: ApiParts, { principal }: Identity): Promise<Descriptor | undefined> {
  const resolution = await parts.finder.resolve(call.env.exchange, undefined, { principal, hasConsent: true })
  return resolution.ok && resolution.value.discovery.source === 'host' ? resolution.value : undefined
}

/** @throws WaiterError 400 for anything but a small form */
async function readForm(call: ApiCall): Promise<Map<string, string>> {
  const bytes = await call.env.exchange.readBody(FORM_BYTES_MAX)
  try {
    const contentType = call.req.header('content-type') ?? ''
    const form = await new Response(bytes as Uint8Array<ArrayBuffer>, {
      headers: { 'content-type': contentType },
    }).formData()
    return new Map(form.entries().flatMap(([name, value]) => (typeof value === 'string' ? [[name, value]] : [])))
  } catch (error) {
    throw new WaiterError('The body is not a form', { code: 'WTR_CONSENT_REFUSED', status: 400, cause: error })
  }
}

function identityOf(call: ApiCall): Identity {
  const { identity } = call.env
  if (identity === undefined) throw new Error('an authenticated path without an identity')
  return identity
}

function refused(problem: string): WaiterError {
  return new WaiterError(problem, { code: 'WTR_CONSENT_REFUSED', status: 400 })
}

function renderGrant(grant: ConsentGrant): Record<string, unknown> {
  const issueTime = new Date(grant.issuedAtMs).toISOString()
  const what = grant.mode === 'service' ? { 'service-id': grant.serviceId } : { token: grant.token, owner: grant.owner }
  return {
    'raw-content': writeConsent(grant),
    'formatted-content': { mode: grant.mode, 'issue-time': issueTime, ...what },
  }
}

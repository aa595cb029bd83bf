import { type Identity, targetOf } from '@waiter/auth'
import { MS_PER_SECOND, WaiterError } from '@waiter/base'
import type { RequestHead } from '@waiter/proxy'
import { identityHeaders } from '@waiter/router'
import { type Discovery, decideKeepAlive } from '@waiter/services'
import { z } from 'zod'
import { type ApiCall, type ApiParts, addHeaders, answer, answerText, takenOver } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { text } from '../contract/query.ts'

const NOT_IMPLEMENTED = 501
const FOUND = 302

const openIdSchema = z.strictObject({ 'client-id': z.string(), enabled: z.boolean(), token: z.string().optional() })

/** `/waiter-auth`, and the endpoints through which pages query their login. */
export function addAuthRoutes(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.route(
    {
      method: 'get',
      path: '/waiter-auth',
      summary: 'Who am I? Also sets the login cookie',
      access: 'user',
      answers: { 200: { description: 'The user name.', media: ['text/plain'] } },
    },
    call => {
      const { identity } = call.env
      if (identity === undefined) throw new Error('an authenticated path without an identity')
      addHeaders(call, identityHeaders(identity))
      return answerText(call, identity.user)
    },
  )

  endpoints.route(
    {
      method: 'get',
      path: '/.well-known/auth/expires-at',
      summary: 'When the cookie expires',
      access: 'public',
      answers: {
        200: {
          description: 'In seconds since the epoch; 0: there is none.',
          json: z.strictObject({ 'expires-at': z.int(), principal: z.string().nullable() }),
        },
      },
    },
    call => {
      const known = parts.authentication.byCookie(call.env.exchange)
      return call.json({
        'expires-at': known === undefined ? 0 : Math.floor(known.expiresAtMs / MS_PER_SECOND),
        principal: known?.identity.principal ?? null,
      })
    },
  )

  endpoints.route(
    {
      method: 'get',
      path: '/.well-known/auth/keep-alive',
      summary: 'Renew the cookie if it expires soon',
      access: 'public',
      query: {
        offset: text('Seconds that it must last.'),
        done: text('`true`: after a login in between.'),
      },
      answers: { 204: { description: 'It lasts.' } },
    },
    call => keepAlive(call, parts),
  )

  endpoints.route(
    {
      method: 'get',
      path: '/.well-known/oidc/v1/openid-enabled',
      summary: 'Does the token log people in by OpenID Connect?',
      access: 'public',
      answers: {
        200: { description: 'It does.', json: openIdSchema },
        404: { description: 'It does not.', json: openIdSchema },
        501: { description: 'OpenID Connect is not configured.', json: openIdSchema },
      },
    },
    call => openIdEnabled(call, parts),
  )

  endpoints.route(
    {
      method: 'get',
      path: '/oidc/v1/callback',
      summary: 'Where an OpenID provider sends people back',
      access: 'public',
      query: {
        code: text('What the provider gives a token for.'),
        state: text('Which login it is; sealed.'),
        error: text('Why the provider lets nobody in.'),
      },
      answers: { 302: { description: 'Logged in: the way back to where the user wanted to go.' } },
    },
    async call => {
      const { exchange, context } = call.env
      const login = parts.authentication.identityProvider?.login
      if (login === undefined)
        throw new WaiterError('OpenID Connect is not configured', { code: 'WTR_NO_OIDC', status: NOT_IMPLEMENTED })
      const completed = await login.complete(exchange)
      if (!completed.ok) {
        if (!exchange.isFinished) parts.ownAnswers.answerError(exchange, context, completed.error)
        return takenOver()
      }
      addHeaders(call, completed.value.headers)
      return call.redirect(completed.value.location, FOUND)
    },
  )
}

/** Reports whether OpenID Connect login is enabled on this host. */
async function openIdEnabled(call: ApiCall, parts: ApiParts): Promise<Response> {
  const { host } = call.env.exchange.head
  const login = parts.authentication.identityProvider?.login
  const discovery = ofHost(await discover(call, parts))
  const token = discovery?.records[0]?.token
  const isEnabled = (login?.isEnabledFor(discovery) ?? false) && !discovery?.isAuthenticationDisabled
  const status = login === undefined ? NOT_IMPLEMENTED : isEnabled ? 200 : 404
  const clientId = login?.clientIdFor(host) ?? host
  return answer(call, status, {
    'client-id': clientId,
    enabled: isEnabled,
    ...(token === undefined ? {} : { token }),
  })
}

/** Renews the login cookie for a web page that needs the login to last another `offset` seconds (a query parameter). */
async function keepAlive(call: ApiCall, parts: ApiParts): Promise<Response> {
  const { exchange, waiterHeaders, context } = call.env
  const discovery = await discover(call, parts)
  if (discovery?.source === 'host' && discovery.records.length === 0)
    throw new WaiterError('Unknown token', { code: 'WTR_NO_SUCH_TOKEN', status: 404 })
  const login = parts.authentication.byCookie(exchange)
  const done = (identity: Identity | undefined): Response => {
    if (context.debugHeaders !== undefined) addHeaders(call, identityHeaders(identity))
    return call.body(null, 204)
  }
  const query = { offset: call.req.query('offset'), done: call.req.query('done') }
  const decision = decideKeepAlive(query, Date.now(), login?.expiresAtMs)
  if (decision.kind === 'refused')
    throw new WaiterError(decision.message, { code: 'WTR_BAD_REQUEST', status: 400, details: query })
  if (decision.kind === 'done' || discovery?.isAuthenticationDisabled) return done(login?.identity)
  const outcome = await parts.authentication.anew(exchange, waiterHeaders, ofHost(discovery), doneTarget(exchange.head))
  if (outcome.kind === 'refused') {
    if (!exchange.isFinished) parts.ownAnswers.answerError(exchange, context, outcome.error)
    return takenOver()
  }
  addHeaders(call, parts.authentication.renewCookies(outcome, exchange, parts.clientFacts.isHttps(exchange)))
  return done(outcome.identity)
}

/** Returns the URL to come back to if a login is needed first. */
function doneTarget({ path, query }: RequestHead): string {
  return targetOf(path, query === null ? 'done=true' : `${query}&done=true`)
}

/**
 * Returns the request's tokens if they were named by its `Host` header, and undefined if they were named otherwise.
 * Only a login on a token's host name is a login to that token's service.
 */
function ofHost(discovery: Discovery | undefined): Discovery | undefined {
  return discovery?.source === 'host' ? discovery : undefined
}

/** Finds the tokens that the request's host or headers name. */
function discover(call: ApiCall, parts: ApiParts): Promise<Discovery | undefined> {
  return parts.finder.discover(call.env.exchange, call.env.waiterHeaders)
}

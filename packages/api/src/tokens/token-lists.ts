import { md5, WaiterError } from '@waiter/base'
import { nextRequestId, requestErrorOf, TokenWatchers } from '@waiter/router'
import {
  isPermitted,
  mayReadVersion,
  parseIsoTime,
  parseTokenListingQuery,
  renderTokenHistory,
  renderTokenListing,
  roleTowards,
  STORE_PREFIXES,
  TOKEN_HISTORY_LENGTH_DEFAULT,
  type TokenListingContext,
  type TokenListingEntry,
  type TokenListingQuery,
} from '@waiter/services'
import { z } from 'zod'
import { type ApiCall, type ApiParts, queryOf, takenOver } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest, flag, include, integer, text } from '../contract/query.ts'
import { ITEMS_PER_SLICE, sendJsonList } from '../send-json-list.ts'
import { accepted } from '../writers/token-refusals.ts'
import { JsonStream } from './json-stream.ts'
import { readJsonObject } from './read-json.ts'

/** Limits for the body of a refresh or notify call. */
const NOTICE_LIMITS = { charsMax: 4_096, depthMax: 2, itemsMax: 16 }
const HISTORY_LENGTH_MAX = 100

const done = z.strictObject({ success: z.boolean() })
const entrySchema = z.looseObject({ token: z.string(), owner: z.string(), maintenance: z.boolean() })

/** Registers `/tokens` with its watch, `/tokens/…`, `/token-history` and `/reference/notify`. */
export function addTokenListRoutes(endpoints: Endpoints, parts: ApiParts): TokenWatchers {
  const { options, tokens } = parts
  const context = { entitlements: options.entitlements, config: options.services }
  const contextOf = (call: ApiCall): TokenListingContext => ({ ...context, requester: call.env.requester })
  const watchers = new TokenWatchers({ tokens, context, nextId: nextRequestId })

  endpoints.route(
    {
      method: 'get',
      path: '/tokens',
      summary: 'List tokens, or watch their changes',
      access: 'user',
      query: {
        include: include('include', ['metadata', 'deleted', 'cluster', 'service-id']),
        watch: flag('Stream changes.'),
        owner: text('Of this owner.'),
        'can-manage-as-user': text('That this user may change.'),
        'streaming-timeout': integer('streaming-timeout', 'Milliseconds without news after which a watch ends.'),
      },
      otherQuery: 'Any token parameter filters by equal text or a pattern that matches all of it.',
      answers: { 200: { description: 'The tokens.', json: z.array(entrySchema) } },
    },
    call => {
      const query = accepted(parseTokenListingQuery(queryOf(call)))
      if (query.isWatch) return watch(call, query, watchers, parts)
      return listTokens(call, parts, query, contextOf(call))
    },
  )

  endpoints.route(
    {
      method: 'get',
      path: '/tokens/owners',
      summary: 'List the owners of tokens',
      access: 'user',
      answers: { 200: { description: 'Keys by owner.', json: z.record(z.string(), z.string()) } },
    },
    call => {
      const owners = new Set<string>()
      for (const [, { owner }] of tokens.entries()) owners.add(owner)
      return call.json(Object.fromEntries([...owners].sort().map(owner => [owner, `^TOKEN_OWNERS_${md5(owner)}`])))
    },
  )

  endpoints.route(
    {
      method: 'post',
      path: '/tokens/reindex',
      summary: 'Have this router read all tokens anew',
      access: 'user',
      answers: {
        200: { description: 'Done.', json: z.strictObject({ message: z.string(), tokens: z.int() }) },
      },
    },
    async call => {
      let count = 0
      for await (const { key, value, version } of options.store.list(STORE_PREFIXES.tokens)) {
        tokens.learn(key.slice(STORE_PREFIXES.tokens.length), value, version)
        count += 1
      }
      return call.json({ message: 'Successfully re-indexed', tokens: count })
    },
  )

  endpoints.route(
    {
      method: 'post',
      path: '/tokens/refresh',
      summary: 'Have this router read a token anew',
      access: 'administrator',
      body: z.looseObject({}),
      answers: { 200: { description: 'Done.', json: done } },
    },
    async call => {
      requireAdministrator(call, parts)
      const body = await readJsonObject(call.env.exchange, NOTICE_LIMITS)
      if (body.index !== true && typeof body.token !== 'string')
        throw badRequest('Name what to refresh: {"token": "…"} or {"index": true}')
      if (typeof body.token === 'string') await parts.tokenService.read(body.token)
      return call.json({ success: true })
    },
  )

  endpoints.route(
    {
      method: 'get',
      path: '/token-history',
      summary: 'List former versions, newest first, and their withdrawals',
      access: 'user',
      query: { token: text('The token; required.'), length: integer('length', 'Versions at most.') },
      answers: { 200: { description: 'The newest first.', json: z.array(z.looseObject({})) } },
    },
    async call => {
      const token = call.req.query('token') ?? ''
      if (token === '') throw badRequest('Name a token: /token-history?token=…')
      const length = call.req.query('length') ?? String(TOKEN_HISTORY_LENGTH_DEFAULT)
      if (!/^[1-9]\d{0,8}$/.test(length)) throw badRequest('length must be a positive integer')
      const { record } = await parts.tokenService.read(token)
      const { requester } = call.env
      const history = renderTokenHistory(
        {
          headers: new Map([['token', token]]),
          host: undefined,
          findToken: name => (name === token ? record : undefined),
          requester,
          isOneUser: parts.authentication.isOneUser,
          config: options.services,
          entitlements: options.entitlements,
        },
        {
          mayRead: version =>
            record !== undefined && mayReadVersion(record, version, { entitlements: options.entitlements, requester }),
          lengthMax: Math.min(Number(length), HISTORY_LENGTH_MAX),
          findRollout: name => parts.rollouts.find(name),
        },
      )
      if (history.ok) return call.json(history.value)
      const { status, message, details } = requestErrorOf(history.error)
      throw new WaiterError(message, { code: 'WTR_TOKEN_REFUSED', status, details: details ?? {} })
    },
  )

  endpoints.route(
    {
      method: 'post',
      path: '/reference/notify',
      summary: 'Tell watchers that a reference changed',
      access: 'administrator',
      body: z.looseObject({}),
      answers: { 200: { description: 'Done.', json: done } },
    },
    async call => {
      requireAdministrator(call, parts)
      const body = await readJsonObject(call.env.exchange, NOTICE_LIMITS)
      const { 'reference-name': name, 'reference-type': type, 'update-time': time } = body
      if (typeof name !== 'string' || typeof type !== 'string' || typeof time !== 'string')
        throw badRequest('reference-name, reference-type and update-time must be given as strings')
      if (parseIsoTime(time) === undefined) throw badRequest('update-time must be an ISO-8601 time')
      watchers.tellReference({ 'reference-name': name, 'reference-type': type, 'update-time': time })
      return call.json({ success: true })
    },
  )
  return watchers
}

/**
 * Starts streaming token changes to the client. The returned response is only a marker, which says that the handler is
 * writing the real response itself.
 */
function watch(call: ApiCall, query: TokenListingQuery, watchers: TokenWatchers, parts: ApiParts): Response {
  const { exchange, context } = call.env
  let stop = (): void => undefined
  // Open the response stream only when the first message arrives. Opening it sends the response headers, after which
  // the watch could not be refused with an error status.
  let stream: JsonStream | undefined
  stop = watchers.add({
    query,
    requester: call.env.requester,
    send: message => {
      stream ??= new JsonStream({
        exchange,
        headers: parts.ownAnswers.headersOf(context),
        idleTimeoutMs: query.streamingTimeoutMs ?? parts.options.services.token.defaults['streaming-timeout-ms'],
        onEnd: () => stop(),
      })
      stream.send(message)
    },
  })
  return takenOver()
}

function requireAdministrator(call: ApiCall, { options }: ApiParts): void {
  if (isPermitted('administrator', roleTowards(call.env.requester, undefined, options.entitlements))) return
  throw new WaiterError('Only administrators may do this: routers follow the store by themselves', {
    code: 'WTR_FORBIDDEN',
    status: 403,
  })
}

/** A long listing is streamed, because its entries would take several times the memory of the packed tokens. */
function listTokens(call: ApiCall, parts: ApiParts, query: TokenListingQuery, context: TokenListingContext): Response {
  const items = [...parts.tokens.entries()]
    .filter(([, { owner }]) => query.owners.length === 0 || query.owners.includes(owner))
    .sort(([left], [right]) => (left < right ? -1 : 1))
  const render = (slice: typeof items): TokenListingEntry[] =>
    renderTokenListing(
      slice.map(([name, known]) => [name, known.parseOnce()] as const),
      query,
      context,
    )
  return items.length > ITEMS_PER_SLICE ? sendJsonList(call, parts, { items, render }) : call.json(render(items))
}

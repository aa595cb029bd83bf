import { WaiterError } from '@waiter/base'
import {
  ADMIN_TOKEN_BODY_LIMITS,
  chooseTokenNameForPost,
  chooseTokenNameForRead,
  findHostToken,
  findUnmetCondition,
  isNamed,
  type Preconditions,
  readToken,
  TOKEN_BODY_LIMITS,
  type TokenNameSources,
  type TokenRecord,
  withoutPort,
} from '@waiter/services'
import { z } from 'zod'
import { type ApiCall, type ApiParts, includesOf } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { flag, include, text } from '../contract/query.ts'
import { guardNewToken, noticeKeptData, requireSameDataUser } from '../data/data-guards.ts'
import { nameDeployment } from '../deployments/queue-routes.ts'
import { StoredQueue } from '../deployments/stored-queue.ts'
import { requireUnusedTags, tagsHeader, warnOfTagsOf } from '../deployments/tag-warnings.ts'
import { requireUsableRelease } from '../releases/release-access.ts'
import { warnOfStaleBuild } from '../releases/stale-build.ts'
import { descriptionSchema } from '../schemas/service.ts'
import { withKeys } from '../schemas/token-keys.ts'
import { BREAK_LINKS, requireUnlinked } from '../tags/linked-callers.ts'
import { clusterUrlHeader } from '../token-url.ts'
import { requireKnownKeys } from '../version-gate.ts'
import { accepted, tokenFailure } from '../writers/token-refusals.ts'
import { warnOfRefusal } from './platform-refusal.ts'
import { readJsonObject } from './read-json.ts'
import { listWakeWarnings } from './wake-warnings.ts'

const tokenName = text('The token; else the header `x-waiter-token`, else the host.')
const tokenSchema = withKeys('Token', z.looseObject({ owner: z.string() }))

/** Registers the `/token` endpoints. */
export function addTokenRoutes(endpoints: Endpoints, parts: ApiParts): void {
  const { options, tokenService } = parts
  const { services: config } = options
  const nameSources = (call: ApiCall) => ({
    queryToken: call.req.query('token'),
    headerToken: call.env.waiterHeaders.get('token'),
    host: call.env.exchange.head.authority,
    config,
  })
  /**
   * If a call names no token in its query or headers but is sent to a token's host name, use that token, however the
   * host name is spelled.
   */
  const withHostToken = async (call: ApiCall): Promise<TokenNameSources> => {
    const sources = nameSources(call)
    if (sources.queryToken || sources.headerToken) return sources
    const discovery = await parts.finder.discover(call.env.exchange, undefined)
    // A write to the address of a version must not change the token by surprise.
    return { ...sources, headerToken: discovery?.version ? undefined : discovery?.records[0]?.token }
  }
  const requireName = async (call: ApiCall): Promise<string> => {
    const sources = await withHostToken(call)
    const name = accepted(chooseTokenNameForRead(sources))
    if (sources.queryToken || sources.headerToken) return name
    // No live token has this host name, but a deleted one may.
    const find = (token: string): string | undefined => parts.tokens.find(token) && token
    return findHostToken(withoutPort(call.env.exchange.head.authority), { find }) ?? name
  }

  endpoints.route(
    {
      method: 'get',
      path: '/token',
      summary: 'Show a token; the header `etag` is its version',
      access: 'user',
      query: { token: tokenName, include: include('include', ['metadata', 'deleted']) },
      answers: {
        200: {
          description: 'Its service parameters and metadata; `etag` is its version, and `x-waiter-tags` has its tags.',
          json: tokenSchema,
        },
        304: { description: '`if-none-match` names the present version.' },
      },
    },
    async call => {
      const name = await requireName(call)
      const { queryToken, headerToken } = nameSources(call)
      const { exchange, requester } = call.env
      const { foreignPages } = parts
      const refusal = queryToken || headerToken ? foreignPages.refuseRecord(exchange, name) : undefined
      if (refusal !== undefined)
        throw new WaiterError(refusal.message, { code: 'WTR_FOREIGN_HOST', status: refusal.status })
      const include = includesOf(call)
      const { record } = await tokenService.read(name)
      const wanted = { metadata: include.has('metadata'), deleted: include.has('deleted') }
      const { body, etag } = accepted(
        readToken(name, record, wanted, {
          entitlements: options.entitlements,
          requester,
          isPage: foreignPages.isPageOfToken(exchange),
        }),
      )
      const { ifMatch, ifNoneMatch } = conditionsOf(call)
      const unmet = findUnmetCondition({ ifMatch }, { token: name, etag, isPresent: true })
      if (unmet !== undefined) throw tokenFailure(unmet)
      // Users see different parts of a token, so a browser must not reuse one user's response for the next.
      const headers = {
        etag,
        vary: 'authorization, cookie',
        ...clusterUrlHeader(parts, name, record),
        ...tagsHeader(record),
      }
      const isKnown = ifNoneMatch !== undefined && isNamed(ifNoneMatch, etag)
      return isKnown ? call.body(null, 304, headers) : call.json(body, 200, headers)
    },
  )

  endpoints.route(
    {
      method: 'post',
      path: '/token',
      summary: 'Create a token, or replace its whole description',
      access: 'change-token',
      query: {
        token: tokenName,
        'update-mode': text('`admin` copies a token as it is.'),
        deployment: text('The id of an open deployment. The write is refused unless it is its turn.'),
      },
      body: withKeys('Token', z.looseObject({})),
      answers: {
        200: {
          description: 'What became of it; see the header `x-waiter-operation-result`.',
          json: z.strictObject({
            message: z.string(),
            'service-description': descriptionSchema,
            warnings: z.array(z.string()).optional(),
          }),
        },
      },
    },
    async call => {
      const updateMode = call.req.query('update-mode')
      const limits = updateMode === 'admin' ? ADMIN_TOKEN_BODY_LIMITS : TOKEN_BODY_LIMITS
      const body = await readJsonObject(call.env.exchange, limits)
      const token = accepted(chooseTokenNameForPost(body, await withHostToken(call)))
      await requireKnownKeys(parts, token, body)
      await requireUsableRelease(parts, { requester: call.env.requester, token }, body)
      await requireSameDataUser(call, parts, token, body)
      const before = parts.tokens.find(token)?.record
      const id = call.req.query('deployment')
      const queue = new StoredQueue(options.store, token)
      const deployment = id === undefined ? undefined : queue.asDeployment(nameDeployment(call, id))
      const input = {
        token,
        body,
        updateMode,
        ...conditionsOf(call),
        host: call.env.exchange.head.authority,
        requester: call.env.requester,
        nowMs: Date.now(),
      }
      const newToken = guardNewToken(call, parts, token, body)
      const confirm = async (stored?: TokenRecord, next?: TokenRecord): Promise<void> => {
        // An administrator's write copies a token from elsewhere.
        if (updateMode === undefined) await requireUnusedTags(parts, token, stored, next)
        await newToken.prepare()
      }
      const decision = await tokenService.post(input, confirm, deployment)
      const former = await newToken.notice()
      const notices = await noticeKeptData(call, parts, token, { before, after: decision.record })
      const refusals = await warnOfRefusal(parts, token, decision.record)
      const stale = deployment === undefined ? await warnOfStaleBuild(parts, before, decision.record) : []
      const ofTags = decision.kind === 'updated' ? warnOfTagsOf(parts, token, before, decision.record) : []
      const warnings = [...refusals, ...former, ...notices, ...stale, ...ofTags, ...listWakeWarnings(parts, token)]
      return call.json(withWarnings(decision.body, warnings), 200, {
        etag: decision.etag,
        'x-waiter-operation-result': decision.operationResult,
        ...clusterUrlHeader(parts, token, decision.record),
      })
    },
  )

  endpoints.route(
    {
      method: 'delete',
      path: '/token',
      summary: 'Delete a token, but keep its history',
      access: 'hand-over',
      query: {
        token: tokenName,
        'hard-delete': flag('Forget it with its history; needs `if-match`.'),
        orphan: flag('For administrators: delete a token that a Kubernetes object has left behind.'),
        'break-links': BREAK_LINKS,
      },
      answers: {
        200: {
          description: 'It is deleted.',
          json: z.strictObject({
            delete: z.string(),
            'hard-delete': z.boolean(),
            success: z.boolean(),
            warnings: z.array(z.string()).optional(),
          }),
        },
      },
    },
    async call => {
      const conditions = conditionsOf(call)
      const token = await requireName(call)
      const { record: before } = await tokenService.read(token)
      const isHardDelete = call.req.query('hard-delete') === 'true'
      if (!isHardDelete) requireUnlinked(call, parts, token)
      const decision = await tokenService.delete({
        token,
        isHardDelete,
        isOrphan: call.req.query('orphan') === 'true',
        ...conditions,
        requester: call.env.requester,
        nowMs: Date.now(),
      })
      const notices = await noticeKeptData(call, parts, token, { before, after: undefined })
      return call.json(withWarnings(decision.body, notices), 200, {
        ...(conditions.ifMatch === undefined ? {} : { etag: decision.etag }),
        'x-waiter-operation-result': decision.operationResult,
      })
    },
  )
}

function withWarnings(body: object & { readonly warnings?: readonly string[] }, more: readonly string[]): object {
  return more.length === 0 ? body : { ...body, warnings: [...(body.warnings ?? []), ...more] }
}

function conditionsOf(call: ApiCall): Preconditions {
  return { ifMatch: call.req.header('if-match'), ifNoneMatch: call.req.header('if-none-match') }
}

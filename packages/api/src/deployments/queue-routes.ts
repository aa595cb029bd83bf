import type { DeploymentQueue } from '@waiter/applications'
import { COMMIT_ID, checkTokenName, isTagName, type JsonObject, TAG_RULE } from '@waiter/services'
import { z } from 'zod'
import { type ApiCall, type ApiParts, userOf } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest, text } from '../contract/query.ts'
import { ownerForUpload } from '../releases/release-access.ts'
import { accepted, requireNoOtherWriter, tokenFailure } from '../writers/token-refusals.ts'
import { StoredQueue } from './stored-queue.ts'

const ID = /^[\w-]{8,64}$/
const FORBIDDEN = 403

const turnSchema: z.ZodType = z.lazy(() =>
  z.strictObject({
    ahead: z.array(z.strictObject({ user: z.string(), began: z.string(), commit: z.string().nullable() })),
  }),
)

/** Registers `/token-deployments`, through which the deployments of a token take turns. */
export function addQueueRoutes(endpoints: Endpoints, parts: ApiParts): void {
  const common = {
    path: '/token-deployments',
    access: 'change-token',
    query: {
      token: text('The token.'),
      id: text('8 to 64 letters, digits, `-` or `_`, which the client chooses.'),
      tag: text('For a trial: its tag. The trials of each tag have a queue of their own.'),
    },
    answers: {
      200: { description: 'The deployments for which this one waits, the earliest first.', json: turnSchema },
    },
  } as const
  const open = async (call: ApiCall, query: Readonly<Record<'token' | 'id' | 'tag', string | undefined>>) => {
    const { token = '', tag } = query
    if (tag !== undefined && !isTagName(tag)) throw badRequest(`The query parameter tag names no tag. ${TAG_RULE}`)
    accepted(checkTokenName(token, parts.options.services))
    requireNoOtherWriter(token, parts.tokens.find(token)?.record)
    await ownerForUpload(call, parts, token)
    return { token, queue: new StoredQueue(parts.options.store, token, tag), named: nameDeployment(call, query.id) }
  }

  endpoints.add(
    {
      ...common,
      method: 'post',
      summary: 'Begin a deployment, and check the right to write its token',
      description: 'When `ahead` is empty, write the token with `POST /token?deployment=ID`. The call may be repeated.',
      body: z.strictObject({
        description: z.looseObject({}, { error: 'description must be the token that will be written.' }).optional(),
        commit: z.string().regex(COMMIT_ID, 'commit must be the whole id of a Git commit.').optional(),
      }),
    },
    async ({ call, query, body }) => {
      const { token, queue, named } = await open(call, query)
      if (body.description !== undefined) await requireRights(call, parts, token, body.description as JsonObject)
      return call.json(renderTurn(await queue.begin({ ...named, commit: body.commit }, parts.tokenService)))
    },
  )
  endpoints.add(
    {
      ...common,
      method: 'put',
      summary: 'Say that a deployment goes on',
      description: 'Later deployments wait for this one until 15 seconds after the last call.',
    },
    async ({ call, query }) => {
      const { queue, named } = await open(call, query)
      return call.json(renderTurn(await queue.renew(named)))
    },
  )
  endpoints.add(
    { ...common, method: 'delete', summary: 'End a deployment', answers: { 204: { description: 'It has ended.' } } },
    async ({ call, query }) => {
      const { queue, named } = await open(call, query)
      await queue.end(named)
      return call.body(null, 204)
    },
  )
}

/** A deployment belongs to the user who began it, so no other can use its id. */
export function nameDeployment(call: ApiCall, id: string | undefined): { readonly id: string; readonly user: string } {
  if (id !== undefined && ID.test(id)) return { id, user: userOf(call) }
  throw badRequest('The id of a deployment must have 8 to 64 letters, digits, - or _')
}

/** The description still lacks its code, so any other refusal is left to the write. */
async function requireRights(call: ApiCall, parts: ApiParts, token: string, body: JsonObject): Promise<void> {
  const { requester, exchange } = call.env
  const decided = await parts.tokenService.check({
    token,
    body,
    requester,
    host: exchange.head.authority,
    nowMs: Date.now(),
  })
  if (!decided.ok && decided.error.status === FORBIDDEN) throw tokenFailure(decided.error)
}

function renderTurn(ahead: DeploymentQueue): object {
  return {
    ahead: ahead.map(({ user, beganAtMs, commit = null }) => ({
      user,
      began: new Date(beganAtMs).toISOString(),
      commit,
    })),
  }
}

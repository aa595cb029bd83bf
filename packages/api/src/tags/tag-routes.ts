import { checkTokenName, type JsonObject, TAG_EXPIRY_HOURS_MAX } from '@waiter/services'
import { z } from 'zod'
import type { ApiCall, ApiParts } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest, text } from '../contract/query.ts'
import { nameDeployment } from '../deployments/queue-routes.ts'
import { StoredQueue } from '../deployments/stored-queue.ts'
import { tagSetSchema, tagsSchema, warningsSchema } from '../schemas/tags.ts'
import { withKeys } from '../schemas/token-keys.ts'
import { accepted } from '../writers/token-refusals.ts'
import { BREAK_LINKS, requireUnlinked } from './linked-callers.ts'

const NAME_CHARS_MAX = 64
const NEWER_SHOWN_MAX = 20
const EXPIRY = `expires-after-hours must be null, or a whole number from 1 to ${TAG_EXPIRY_HOURS_MAX}.`

/** Registers the endpoints for the tags of versions. Their code is loaded on first use. */
export function addTagRoutes(endpoints: Endpoints, parts: ApiParts): void {
  const open = async (call: ApiCall, token = '') => {
    accepted(checkTokenName(token, parts.options.services))
    const { TokenTags } = await import('./token-tags.ts')
    return new TokenTags(call, parts, token)
  }
  const ofToken = { token: text('The token.') }
  const common = {
    path: '/token-tags',
    access: 'change-token',
    query: { ...ofToken, tag: text('The tag.') },
  } as const
  const description = z.looseObject({}, { error: 'description must be a whole token.' })

  endpoints.add(
    {
      ...common,
      method: 'get',
      summary: 'List the tags of a token, with their addresses',
      access: 'user',
      query: {
        ...ofToken,
        look: text('With `true`, the hosts first look for a store. Only for those who manage the token.'),
      },
      answers: {
        200: {
          description: 'Sorted by name. `refusal` says why the token can run no second version.',
          json: tagsSchema,
        },
      },
    },
    async ({ call, query }) => call.json(await (await open(call, query.token)).list(query.look === 'true')),
  )
  endpoints.add(
    {
      ...common,
      method: 'put',
      summary: 'Set, move or change a tag',
      description:
        'A tag keeps what the body does not give. `version` is a tag, an id or a `version` parameter; a new tag names ' +
        'the latest version by default. With `description`, the tag names a trial, and the token stays as it is.',
      query: { ...common.query, deployment: text('The id with which the trial has taken its turn.') },
      body: z.strictObject({
        version: z.string('version must be a text.').optional(),
        description: description.optional(),
        open: z.boolean('open must be true or false.').optional(),
        'release-step': z.boolean('release-step must be true or false.').optional(),
        'expires-after-hours': z.int(EXPIRY).min(1, EXPIRY).max(TAG_EXPIRY_HOURS_MAX, EXPIRY).nullable().optional(),
      }),
      answers: { 200: { description: 'The tag as it is now.', json: tagSetSchema } },
    },
    async ({ call, query, body }) => {
      if (body.description !== undefined && body.version !== undefined)
        throw badRequest('Give either version or description, not both')
      if (body.description === undefined && body['release-step'] === true)
        throw badRequest('Only a trial can run its release step, so release-step needs description')
      const wish = {
        name: requireTag(query.tag),
        version: body.version,
        isOpen: body.open,
        runsReleaseStep: body['release-step'],
        expiresAfterHours: body['expires-after-hours'],
      }
      const tags = await open(call, query.token)
      const queue = new StoredQueue(parts.options.store, query.token ?? '', wish.name)
      const turn =
        query.deployment === undefined ? undefined : queue.asDeployment(nameDeployment(call, query.deployment))
      return call.json(await tags.set(wish, body.description as JsonObject | undefined, turn))
    },
  )
  endpoints.add(
    {
      ...common,
      method: 'delete',
      summary: 'Remove a tag',
      query: { ...common.query, 'break-links': BREAK_LINKS },
      answers: { 200: { description: 'It is removed.', json: warningsSchema } },
    },
    async ({ call, query }) => {
      const [tags, tag] = [await open(call, query.token), requireTag(query.tag)]
      requireUnlinked(call, parts, query.token ?? '', tag)
      return call.json(await tags.remove(tag))
    },
  )
  endpoints.add(
    {
      ...common,
      method: 'get',
      path: '/token-promotion',
      summary: 'Show the token that would promote a tagged version',
      description:
        'This changes nothing. Write the answer with `POST /token`. The header `x-waiter-newer-settings` lists the keys that have changed since the trial, and stay.',
      answers: { 200: { description: 'The token to write.', json: withKeys('Token', z.looseObject({})) } },
    },
    async ({ call, query }) => {
      const { body, newer } = await (await open(call, query.token)).planPromotion(requireTag(query.tag))
      const names = newer
        .slice(0, NEWER_SHOWN_MAX)
        .map(name => encodeURIComponent(name.slice(0, NAME_CHARS_MAX).toWellFormed()))
      return call.json(body, 200, names.length === 0 ? {} : { 'x-waiter-newer-settings': names.join(', ') })
    },
  )
  endpoints.add(
    {
      ...common,
      method: 'post',
      path: '/token-tags-check',
      summary: 'Check what a write of a token would do to its tags',
      description: 'This changes nothing.',
      query: ofToken,
      body: z.strictObject({ description }),
      answers: { 200: { description: 'The tags that it would disable.', json: warningsSchema } },
    },
    async ({ call, query, body }) =>
      call.json({ warnings: await (await open(call, query.token)).warnOf(body.description as JsonObject) }),
  )
}

function requireTag(name: string | undefined): string {
  if (name && name.length <= NAME_CHARS_MAX) return name
  throw badRequest('The query parameter tag must name a tag')
}

import { WaiterError } from '@waiter/base'
import { isReleaseId } from '@waiter/releases'
import {
  type BuildEvent,
  type BuildOrder,
  dataKeyOf,
  type JsonObject,
  parseDataRecord,
  planBuild,
} from '@waiter/services'
import { z } from 'zod'
import { type ApiCall, type ApiParts, takenOver } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest } from '../contract/query.ts'
import { sendPieces } from '../send-pieces.ts'
import { tokenFailure } from '../writers/token-service.ts'
import { requireOwnRelease, requireReleases } from './release-access.ts'

export const BUILD_COMMAND_CHARS_MAX = 8192
const LINES = 'application/x-ndjson'

const buildRequest = z.strictObject({
  token: z.string({ error: 'token must be the name of a token.' }),
  source: z
    .string({ error: 'source must be the id of an uploaded release.' })
    .refine(isReleaseId, 'source must be sha256: and 64 hexadecimal digits in lower case.'),
  command: z
    .string({ error: 'command must be a shell command.' })
    .max(BUILD_COMMAND_CHARS_MAX, `command may have at most ${BUILD_COMMAND_CHARS_MAX} characters.`)
    .refine(text => text.trim() !== '' && !text.includes('\0'), 'command must not be empty or contain a null byte.'),
  description: z.looseObject({}, { error: 'description must be the token that will name the result.' }),
  mem: z.number({ error: 'mem must be a number of MiB.' }).optional(),
})

/** Registers `/builds`. */
export function addBuildRoutes(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.add(
    {
      method: 'post',
      path: '/builds',
      summary: 'Build an uploaded release for a token, or join the build that has the same inputs',
      description:
        'The command runs with the `run-as-user`, `env` and `mem` of `description`; the key `mem` replaces that limit. It does not change the token.',
      tag: 'tokens',
      access: 'change-token',
      body: buildRequest,
      answers: {
        200: {
          description:
            'One JSON event per line, of the `kind` `waiting`, `started` (`host`) or `output` (`text`). The last is `built` (`release`, `cached`) or `failed` (`code`, `message`, `retryable`).',
          media: [LINES],
        },
      },
    },
    async ({ call, body }) => {
      const { services: config, entitlements } = parts.options
      const order = planBuild(
        { ...body, description: body.description as JsonObject },
        {
          existing: (await parts.tokenService.read(body.token)).record,
          requester: call.env.requester,
          countLiveTokens: owner => parts.tokens.usageOf(owner).liveTokens,
          entitlements,
          config,
        },
      )
      if (!order.ok) throw tokenFailure(order.error)
      await requireReleases(parts)
      const source = await requireOwnRelease(call, parts, body.token, body.source)
      if (source.build !== undefined) throw badRequest('source must be an uploaded release, not the result of a build.')
      await streamBuild(call, parts, order.value)
      return takenOver()
    },
  )
}

/** Responds once a host has accepted the build, so that a refusal is an ordinary error. */
async function streamBuild(call: ApiCall, parts: ApiParts, order: BuildOrder): Promise<void> {
  const { cluster, store, log } = parts.options
  const { exchange, context } = call.env
  if (cluster === undefined) throw badRequest('This router is not connected to a host that builds.')
  // A token with a data directory runs on one host only, so its build must suit that host.
  const stored = parts.tokens.find(order.token)?.record
  const owner = stored === undefined || stored.deleted === true ? order.owner : stored.owner
  const data = await store.get(dataKeyOf({ token: order.token, owner }))
  const ended = new AbortController()
  const events = cluster.build({ order, preferredHost: data && parseDataRecord(data.value).host, signal: ended.signal })
  const first = await events.next()
  if (exchange.isFinished) {
    await events.return(undefined)
    return
  }
  const headers = [
    ['content-type', LINES] as const,
    ['x-accel-buffering', 'no'] as const,
    ...parts.ownAnswers.headersOf(context),
  ]
  const writer = exchange.respondStream({ status: 200, headers })
  void sendPieces(writer, renderEvents(first.value, events))
    .catch(error => log.warn({ err: error, cid: context.cid }, 'cannot send the output of a build'))
    .then(isSent => isSent === true || exchange.abort())
    .finally(() => ended.abort())
}

async function* renderEvents(first: BuildEvent, rest: AsyncIterable<BuildEvent>): AsyncGenerator<Uint8Array> {
  const render = (event: BuildEvent): Uint8Array => Buffer.from(`${JSON.stringify(event)}\n`)
  try {
    yield render(first)
    for await (const event of rest) yield render(event)
  } catch (error) {
    if (!(error instanceof WaiterError)) throw error
    yield render({ kind: 'failed', code: error.code, message: error.message, retryable: error.retryable })
  }
}

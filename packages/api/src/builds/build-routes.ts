import {
  type BuildContext,
  DOCKERFILE_CHARS_MAX,
  planBuild,
  planDockerfileBuild,
  planPull,
  SECRETS_PER_TOKEN_MAX,
} from '@waiter/applications'
import { WaiterError } from '@waiter/base'
import { isReleaseId } from '@waiter/releases'
import {
  type BuildEvent,
  dataKeyOf,
  type HostOrder,
  isEnvName,
  type JsonObject,
  parseDataRecord,
} from '@waiter/services'
import { z } from 'zod'
import { type ApiCall, type ApiParts, takenOver } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest } from '../contract/query.ts'
import { releasesOf, requireOwnRelease } from '../releases/release-access.ts'
import { sendPieces } from '../send-pieces.ts'
import { accepted } from '../writers/token-refusals.ts'

export const BUILD_COMMAND_CHARS_MAX = 8192
const IMAGE_CHARS_MAX = 1024
const SECRETS_RULE = `secrets must list at most ${SECRETS_PER_TOKEN_MAX} names of the token's secrets.`
const LINES = 'application/x-ndjson'

const buildRequest = z.strictObject({
  token: z.string({ error: 'token must be the name of a token.' }),
  source: z
    .string({ error: 'source must be the id of an uploaded release.' })
    .refine(isReleaseId, 'source must be sha256: and 64 hexadecimal digits in lower case.'),
  command: z
    .string({ error: 'command must be a shell command.' })
    .max(BUILD_COMMAND_CHARS_MAX, `command may have at most ${BUILD_COMMAND_CHARS_MAX} characters.`)
    .refine(text => text.trim() !== '' && !text.includes('\0'), 'command must not be empty or contain a null byte.')
    .optional(),
  dockerfile: z
    .string({ error: 'dockerfile must be the text of a Dockerfile.' })
    .max(DOCKERFILE_CHARS_MAX, `dockerfile may have at most ${DOCKERFILE_CHARS_MAX} characters.`)
    .optional(),
  description: z.looseObject({}, { error: 'description must be the token that will name the result.' }),
  mem: z.number({ error: 'mem must be a number of MiB.' }).optional(),
  secrets: z
    .array(z.string({ error: SECRETS_RULE }).refine(isEnvName, SECRETS_RULE), { error: SECRETS_RULE })
    .max(SECRETS_PER_TOKEN_MAX, SECRETS_RULE)
    .optional(),
})

const imageRequest = buildRequest.pick({ token: true, description: true }).extend({
  image: z.string({ error: 'image must be the name of an image.' }).min(1).max(IMAGE_CHARS_MAX),
})

/** Registers `/builds` and `/image-check`. */
export function addBuildRoutes(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.add(
    {
      method: 'post',
      path: '/builds',
      summary: 'Build an uploaded release for a token, or join the build that has the same inputs',
      description:
        'Give either a `command` or the text of a `dockerfile`. The build has the `run-as-user` and `env` of `description`, and at least its `mem`; the key `mem` sets the limit exactly. A `command` also gets the `secrets` of the token that the request names. It does not change the token.',
      access: 'change-token',
      body: buildRequest,
      answers: {
        200: {
          description:
            'One JSON event per line, of the `kind` `waiting`, `started` (`host`) or `output` (`text`). The last is `built` (`release`, `cached`, and the `port` and `volumes` of an image) or `failed` (`code`, `message`, `retryable`, and the `exit-code` of a command that has exited).',
          media: [LINES],
        },
      },
    },
    async ({ call, body }) => {
      const { command, dockerfile, secrets = [] } = body
      if ((command === undefined) === (dockerfile === undefined)) throw badRequest('Give either command or dockerfile.')
      if (dockerfile !== undefined && secrets.length > 0) throw badRequest('The build of a Dockerfile gets no secrets.')
      const request = { ...body, description: body.description as JsonObject }
      const context = await readContext(call, parts, body.token)
      const order = accepted<HostOrder>(
        dockerfile === undefined
          ? planBuild({ ...request, command: command! }, context)
          : planDockerfileBuild({ ...request, dockerfile }, context),
      )
      releasesOf(parts)
      const source = await requireOwnRelease(call, parts, body.token, body.source)
      if (source.build !== undefined) throw badRequest('source must be an uploaded release, not the result of a build.')
      await streamBuild(call, parts, await addSecrets(call, parts, order, secrets))
      return takenOver()
    },
  )
  endpoints.add(
    {
      method: 'post',
      path: '/image-check',
      summary: 'Pull an image for a token on one host, and report its digest and port',
      description: 'The pull uses the logins of the `run-as-user` of `description`. It does not change the token.',
      access: 'change-token',
      body: imageRequest,
      answers: {
        200: {
          description:
            'Events as for `/builds`. The last is `pulled` (`image` with its digest, `port`, `volumes`), `failed`, or `unchecked` (`pods`) if another platform runs the image.',
          media: [LINES],
        },
      },
    },
    async ({ call, body }) => {
      const request = { ...body, description: body.description as JsonObject }
      const order = accepted(planPull(request, await readContext(call, parts, body.token)))
      if ('kind' in order) return call.body(`${JSON.stringify(order)}\n`, 200, { 'content-type': LINES })
      await streamBuild(call, parts, order)
      return takenOver()
    },
  )
}

async function addSecrets(
  call: ApiCall,
  parts: ApiParts,
  order: HostOrder,
  names: readonly string[],
): Promise<HostOrder> {
  if (names.length === 0) return order
  const { TokenSecrets } = await import('../secrets/token-secrets.ts')
  const stored = new TokenSecrets(parts, { token: order.token, requester: call.env.requester })
  return { ...order, secrets: await stored.selectForBuild(names) }
}

export async function readContext(call: ApiCall, parts: ApiParts, token: string): Promise<BuildContext> {
  return {
    existing: (await parts.tokenService.read(token)).record,
    requester: call.env.requester,
    countLiveTokens: owner => parts.tokens.usageOf(owner).liveTokens,
    entitlements: parts.options.entitlements,
    config: parts.options.services,
  }
}

/** Responds once a host has accepted the build, so that a refusal is an ordinary error. */
async function streamBuild(call: ApiCall, parts: ApiParts, order: HostOrder): Promise<void> {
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

import { z } from 'zod'
import type { ApiCall, ApiParts } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { text } from '../contract/query.ts'

// Every part has the same message, because the default messages may quote the input.
const rule = { error: 'The body must be like {"username": "alice", "password": "text"}.' }
const loginSchema = z.strictObject({ username: z.string(rule), password: z.string(rule) }, rule)

const listSchema = z.strictObject({
  owner: z.string(),
  logins: z.array(
    z.strictObject({
      registry: z.string(),
      username: z.string(),
      'last-update-time': z.string(),
      'last-update-user': z.string(),
      readable: z.boolean().describe('False if this Waiter lacks the cluster secret that encrypted the password.'),
    }),
  ),
})

/** Registers `/registry-logins`. */
export function addRegistryRoutes(endpoints: Endpoints, parts: ApiParts): void {
  const owner = text('The user whose services use the logins. Default: the caller.')
  const common = {
    path: '/registry-logins',
    access: 'registry-logins',
    query: { owner, registry: text('The host and port, as in the name of an image. Docker Hub is `docker.io`.') },
    answers: { 200: { description: "The user's logins, sorted by registry.", json: listSchema } },
  } as const
  const open = async (call: ApiCall, named: string | undefined) => {
    const { OwnerLogins } = await import('./owner-logins.ts')
    return new OwnerLogins(parts, { requester: call.env.requester, owner: named })
  }
  endpoints.add(
    {
      ...common,
      method: 'get',
      summary: 'List the logins for image registries',
      description: 'No endpoint returns the passwords.',
      query: { owner },
    },
    async ({ call, query }) => call.json(await (await open(call, query.owner)).list()),
  )
  endpoints.add(
    { ...common, method: 'post', summary: 'Store or replace the login for an image registry', body: loginSchema },
    async ({ call, query, body }) => call.json(await (await open(call, query.owner)).change(query.registry, body)),
  )
  endpoints.add(
    { ...common, method: 'delete', summary: 'Remove the login for an image registry' },
    async ({ call, query }) => call.json(await (await open(call, query.owner)).change(query.registry, undefined)),
  )
}

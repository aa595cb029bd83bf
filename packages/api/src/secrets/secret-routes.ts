import { z } from 'zod'
import type { ApiCall, ApiParts } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { requireName, text } from '../contract/query.ts'

const BODY_RULE = 'The body must be like {"set": [{"name": "KEY", "value": "text"}], "unset": ["OTHER"]}.'

// Every part has the same message, because the default messages may quote the input.
const rule = { error: BODY_RULE }
const changeSchema = z.strictObject(
  {
    set: z.array(z.strictObject({ name: z.string(rule), value: z.string(rule) }, rule), rule).optional(),
    unset: z.array(z.string(rule), rule).optional(),
  },
  rule,
)

const listSchema = z.strictObject({
  token: z.string(),
  secrets: z.array(
    z.strictObject({
      name: z.string(),
      'last-update-time': z.string(),
      'last-update-user': z.string(),
      readable: z.boolean().describe('False if this Waiter lacks the cluster secret that encrypted the value.'),
    }),
  ),
})

const changedSchema = z.strictObject({
  token: z.string(),
  set: z.array(z.string()).describe('The names that were added or got another value.'),
  unset: z.array(z.string()).describe('The names that were removed.'),
  etag: z.string().describe('The etag of the token after the change.'),
  effect: z
    .enum(['none', 'replace', 'new-version', 'retry'])
    .describe('With `new-version` and `retry`, the latest version is starting. Follow it with `/token-deploy`.'),
  'instance-ids': z.array(z.string()).describe('The instances that ran before the change, and will be replaced.'),
})

/** Registers `/token-secrets`. */
export function addSecretRoutes(endpoints: Endpoints, parts: ApiParts): void {
  const common = {
    path: '/token-secrets',
    access: 'change-token',
    query: { token: text('The token.') },
  } as const
  const open = async (call: ApiCall, name: string | undefined) => {
    const token = requireName('token', name)
    const { TokenSecrets } = await import('./token-secrets.ts')
    return { token, secrets: new TokenSecrets(parts, { token, requester: call.env.requester }) }
  }
  endpoints.add(
    {
      ...common,
      method: 'get',
      summary: 'List the names of the secrets of a token',
      description: 'No endpoint returns the values.',
      answers: { 200: { description: 'Sorted by name.', json: listSchema } },
    },
    async ({ call, query }) => {
      const { token, secrets } = await open(call, query.token)
      return call.json({ token, secrets: await secrets.list() })
    },
  )
  endpoints.add(
    {
      ...common,
      method: 'post',
      summary: 'Set and remove secrets of a token',
      description: 'The change is applied as a whole. Running instances are replaced after the response.',
      body: changeSchema,
      answers: { 200: { description: 'The change is stored.', json: changedSchema } },
    },
    async ({ call, query, body: { set = [], unset = [] } }) => {
      const { token, secrets } = await open(call, query.token)
      const { requester, exchange } = call.env
      const { SecretsRollout } = await import('./secrets-rollout.ts')
      const rollout = new SecretsRollout(parts, { token, requester, host: exchange.head.authority, ifMatch: undefined })
      const before = await rollout.inspect()
      const changed = await secrets.change({ set: new Map(set.map(({ name, value }) => [name, value])), unset })
      const isChanged = changed.set.length + changed.unset.length > 0
      if (isChanged)
        parts.options.log.info({ token, user: requester, ...changed }, 'the secrets of a token were changed')
      return call.json({ token, ...changed, ...(await rollout.begin(isChanged ? before : undefined)) })
    },
  )
}

import { z } from 'zod'
import type { ApiParts } from '../api-context.ts'
import { problemsSchema } from '../ask-hosts.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { flag, need, text } from '../contract/query.ts'

const PATH = '/set-aside'
const TOKEN = { token: text('The token, which may be deleted. For a service without a single token, its id.') }
const ENTRY = {
  ...TOKEN,
  id: text('The id of the entry.'),
  path: text('Only this file or directory. It may be repeated.'),
}

const entrySchema = z.strictObject({
  id: z.string(),
  state: z.enum(['in-place', 'set-aside', 'dropped']),
  place: z.enum(['code', 'home']),
  host: z.string(),
  node: z.string(),
  owner: z.string().nullable(),
  version: z.string().nullable(),
  release: z.string().nullable(),
  'service-id': z.string().nullable(),
  'written-at': z.string(),
  'expires-at': z.string().nullable(),
  superseded: z.array(z.string()),
  'of-earlier-token': z.literal(true).optional(),
  'of-pinned-service': z.literal(true).optional(),
  files: z.int(),
  bytes: z.number(),
  examples: z.array(z.string()),
  keep: z.array(z.string()),
  digests: z.record(z.string(), z.string()).optional(),
})
const recoverySchema = z.union([
  z.strictObject({ state: z.literal('waiting') }),
  z.strictObject({ state: z.literal('done'), files: z.int(), replaced: z.int(), skipped: z.array(z.string()) }),
  z.strictObject({ state: z.literal('failed'), message: z.string() }),
])

const load = () => import('./set-aside.ts')

/** Registers the calls that list the files which hosts have set aside, and bring them back. */
export function addAsideRoutes(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.add(
    {
      method: 'get',
      path: PATH,
      summary: "List the files that a token's processes have left behind",
      description:
        "An entry is shown to the token's owner at the time of writing, that owner's editor and administrators.",
      access: 'user',
      query: {
        ...TOKEN,
        'skip-tools': flag('Hosts may leave out the files in directories such as `node_modules`, and answer sooner.'),
      },
      answers: {
        200: {
          description: 'The entries, newest first, and the hosts that have not answered.',
          json: z.strictObject({ entries: z.array(entrySchema), problems: problemsSchema }),
        },
      },
    },
    async ({ call, query }) => {
      const scope = { skipsTools: query['skip-tools'] }
      return call.json(await (await load()).listEntries(call, parts, need(query, 'token'), scope))
    },
  )
  endpoints.add(
    {
      method: 'get',
      path: `${PATH}/archive`,
      summary: 'Download files that were set aside',
      access: 'user',
      query: ENTRY,
      answers: { 200: { description: 'The tar file.', media: ['application/x-tar'] } },
    },
    async ({ call, query }) => (await load()).sendEntry(call, parts, need(query, 'token'), need(query, 'id')),
  )
  endpoints.add(
    {
      method: 'post',
      path: `${PATH}/recovery`,
      summary: "Bring such files back when the token's next instance starts",
      description:
        'The token needs `keep` and `single-instance`. The order expires unless an instance starts within 15 minutes.',
      access: 'user',
      query: ENTRY,
      answers: {
        200: {
          description: 'The host of the data directory has the files.',
          json: z.strictObject({ recovery: z.string() }),
        },
      },
    },
    async ({ call, query }) =>
      call.json({ recovery: await (await load()).orderRecovery(call, parts, need(query, 'token'), need(query, 'id')) }),
  )
  endpoints.add(
    {
      method: 'get',
      path: `${PATH}/recovery`,
      summary: 'Show whether those files are back',
      access: 'user',
      query: { ...TOKEN, recovery: text('The answer to the order.') },
      answers: { 200: { description: '`skipped` has some of the files whose place was taken.', json: recoverySchema } },
    },
    async ({ call, query }) =>
      call.json(await (await load()).findRecovery(call, parts, need(query, 'token'), need(query, 'recovery'))),
  )
}

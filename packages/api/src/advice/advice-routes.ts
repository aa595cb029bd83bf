import { z } from 'zod'
import type { ApiParts } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { requireName, text } from '../contract/query.ts'

const adviceSchema = z.lazy(() =>
  z.strictObject({
    suggestions: z.array(
      z.strictObject({
        kind: z.enum(['lower-mem', 'raise-mem', 'raise-concurrency', 'auto-tune', 'no-wake', 'standby']),
        summary: z.string(),
        evidence: z.string(),
        caution: z.string().nullable(),
        command: z.string().meta({ description: 'The shell command that makes the change.' }),
        edit: z.string().nullable().meta({ description: 'A file or an object that may have to change, too.' }),
      }),
    ),
  }),
)

/** Registers the endpoint that suggests changes of a token. Its code is loaded on first use. */
export function addAdviceRoutes(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.add(
    {
      method: 'get',
      path: '/advice',
      summary: 'Suggest changes to a token',
      description: 'The list is empty unless the name is a token whose service the caller may inspect.',
      access: 'user',
      query: { name: text('A token.') },
      answers: { 200: { description: 'The most urgent one comes first.', json: adviceSchema } },
    },
    async ({ call, query }) => {
      const { readSuggestions } = await import('./read-suggestions.ts')
      return call.json({
        suggestions: await readSuggestions(parts, requireName('name', query.name), call.env.requester),
      })
    },
  )
}

import { z } from 'zod'
import type { ApiParts } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest, text } from '../contract/query.ts'
import { usageHistorySchema } from '../schemas/usage-history.ts'

const PERIODS = ['1h', '6h', '24h', '7d'] as const

/** Registers `/history`. Its code is loaded on first use. */
export function addHistoryRoute(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.add(
    {
      method: 'get',
      path: '/history',
      summary: 'Show requests, latencies, instances, memory and CPU over time',
      description: 'Without `token` and `service-id`: the sum of all services.',
      access: 'user',
      query: {
        token: text('A token, with all its versions. Several tokens, separated by commas, give their sum.'),
        'service-id': text('A service. It need not run any more.'),
        period: z
          .array(z.string())
          .readonly()
          .transform(given => given.at(-1))
          .pipe(z.enum(PERIODS, `period must be one of ${PERIODS.join(', ')}`).meta({ description: 'Default: 1h.' }))
          .optional(),
      },
      answers: { 200: { description: 'Each column has one value for each step.', json: usageHistorySchema } },
    },
    async ({ call, query: { token, 'service-id': serviceId, period = '1h' } }) => {
      if (token !== undefined && serviceId !== undefined) throw badRequest('Give token or service-id, not both')
      const tokens = token?.split(',')
      if (tokens?.includes('') || serviceId === '') throw badRequest('token and service-id must not be empty')
      const { readHistory } = await import('./read-history.ts')
      return call.json(await readHistory(parts, { tokens, serviceId, user: call.env.requester }, period))
    },
  )
}

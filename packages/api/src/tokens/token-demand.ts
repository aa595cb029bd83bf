import { WaiterError } from '@waiter/base'
import { z } from 'zod'
import { type ApiParts, leaderOf } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest, integer, text } from '../contract/query.ts'

const DAY_SECS = 86_400

const demandSchema = z.strictObject({
  token: z.string(),
  since: z.string().describe('Later than asked if the statistics begin later.'),
  until: z.string(),
  'interval-secs': z.number(),
  'start-seconds': z.number().nullable().describe('How long the latest start of an instance took.'),
  intervals: z
    .array(z.strictObject({ start: z.string(), arrivals: z.number(), 'busy-seconds': z.number() }))
    .describe('Only intervals with arrivals. `busy-seconds` is the time that instances worked on these arrivals.'),
})

/** Registers `/token-demand`, which supplies the input of `waiter simulate --recorded`. */
export function addTokenDemandRoute(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.add(
    {
      method: 'get',
      path: '/token-demand',
      summary: "Count a token's requests per interval over the last day",
      access: 'user',
      query: {
        token: text('The token; required.'),
        'since-secs': integer('since-secs', 'How far to look back. The default is one day, which is also the limit.'),
      },
      answers: { 200: { description: 'The oldest interval first.', json: demandSchema } },
    },
    async ({ call, query: { token, 'since-secs': seconds = DAY_SECS } }) => {
      if (!token) throw badRequest('Name a token: /token-demand?token=…')
      const record = await parts.tokenService.readLive(token)
      if (record === undefined)
        throw new WaiterError(`Token not found: ${token}`, { code: 'WTR_TOKEN_REFUSED', status: 404 })
      const demand = await leaderOf(parts).readDemand(token, seconds, call.env.requester)
      const iso = (ms: number): string => new Date(ms).toISOString()
      return call.json({
        token,
        since: iso(demand.sinceMs),
        until: iso(demand.untilMs),
        'interval-secs': demand.intervalMs / 1_000,
        'start-seconds': demand.startSeconds,
        intervals: demand.intervals.map(([startMs, arrivals, busyMs]) => ({
          start: iso(startMs),
          arrivals,
          'busy-seconds': busyMs / 1_000,
        })),
      })
    },
  )
}

import { planLimits } from '@waiter/applications'
import type { JsonObject } from '@waiter/services'
import { z } from 'zod'
import type { ApiParts } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { text } from '../contract/query.ts'
import { requireSameDataUser } from '../data/data-guards.ts'
import { requireUnusedTags } from '../deployments/tag-warnings.ts'
import { requireKnownKeys } from '../version-gate.ts'
import { accepted } from '../writers/token-refusals.ts'
import { checkCronTimes } from '../writers/token-service.ts'
import { readContext } from './build-routes.ts'

/** Registers `/token-check`. */
export function addCheckRoute(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.add(
    {
      method: 'post',
      path: '/token-check',
      summary: 'Check whether a deployment could build and write a token',
      description: 'This changes nothing. The `release` of `description` need not exist.',
      access: 'change-token',
      query: { token: text('The token.') },
      body: z.strictObject({
        description: z.looseObject({}, { error: 'description must be the token that will be written.' }),
        'build-mem': z.number({ error: 'build-mem must be a number of MiB.' }).optional(),
        trial: z.boolean({ error: 'trial must be true or false.' }).optional(),
      }),
      answers: { 200: { description: 'It could. Otherwise the answer is the refusal.', json: z.strictObject({}) } },
    },
    async ({ call, query: { token = '' }, body: { description, 'build-mem': mem, trial } }) => {
      const { requester, exchange } = call.env
      const body = description as JsonObject
      const input = { token, body, requester, host: exchange.head.authority, nowMs: Date.now() }
      const decided = accepted(await parts.tokenService.check(input))
      await checkCronTimes(input)
      await requireKnownKeys(parts, token, body)
      await requireSameDataUser(call, parts, token, body)
      const context = await readContext(call, parts, token)
      if (trial !== true) await requireUnusedTags(parts, token, context.existing, decided.record)
      if (mem !== undefined) accepted(planLimits({ token, description: body, mem }, context, false))
      return call.json({})
    },
  )
}

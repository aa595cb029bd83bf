import { debugHeadersOf, requestErrorOf } from '@waiter/router'
import { ID_PATHS } from '../api-access.ts'
import { type ApiParts, addHeaders, answerText, takenOver } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { flag } from '../contract/query.ts'

/** Registers `/service-id` and `/app-name`, which return the id of the service that would serve the request. */
export function addServiceIdRoutes(endpoints: Endpoints, parts: ApiParts): void {
  for (const path of ID_PATHS)
    endpoints.add(
      {
        method: 'get',
        path,
        summary: 'Show the id of the service that the headers or the host select',
        access: 'use',
        query: { latest: flag('Never an older version.') },
        answers: { 200: { description: 'The id.', media: ['text/plain'] } },
      },
      async ({ call, query }) => {
        const { exchange, context, identity, waiterHeaders } = call.env
        const requester = { principal: identity?.principal, isIdOnly: true }
        const resolution = await parts.finder.resolve(exchange, waiterHeaders, requester, { isLatest: query.latest })
        if (!resolution.ok) {
          parts.ownAnswers.answerError(exchange, context, requestErrorOf(resolution.error), {
            token: waiterHeaders.get('token'),
          })
          return takenOver()
        }
        const { serviceId, core, tokens } = resolution.value
        // Cache the description, so that later requests can name the service by id (`x-waiter-token: ^SERVICE-ID#…`).
        // Cache its tokens too, because they determine how the service scales.
        parts.descriptions.remember(serviceId, core, tokens.length === 0 ? [] : [tokens])
        addHeaders(call, debugHeadersOf(context, serviceId))
        return answerText(call, serviceId)
      },
    )
}

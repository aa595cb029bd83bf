import { quoteWord, updateRecord } from '@waiter/base'
import { type LockRecord, releaseLock, STORE_PREFIXES } from '@waiter/services'
import { z } from 'zod'
import type { ApiParts } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest, text } from '../contract/query.ts'
import { tokenRefusal } from '../writers/token-refusals.ts'

/** Registers `/token-unlock`. */
export function addTokenLockRoutes(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.add(
    {
      method: 'post',
      path: '/token-unlock',
      summary: 'Confirm that the instance of a `single-instance` token on an unreachable host has ended',
      description: 'The token may then start on another host. If the instance still runs, there are two.',
      access: 'administrator',
      query: { token: text('The token.') },
      answers: {
        200: {
          description: 'The token does not wait for these hosts any more.',
          json: z.strictObject({ token: z.string(), hosts: z.array(z.string()) }),
        },
      },
    },
    async ({ call, query: { token } }) => {
      if (!token) throw badRequest('The query parameter token must name a token')
      const { store, log } = parts.options
      let hosts: readonly string[] = []
      await updateRecord({
        store,
        key: STORE_PREFIXES.locks + token,
        update: stored => {
          const record: LockRecord | undefined = stored && JSON.parse(stored)
          hosts = record?.['awaited-hosts'] ?? []
          if (record === undefined || hosts.length === 0)
            throw tokenRefusal(
              token,
              409,
              `${token} does not wait for an unreachable host, so there is nothing to unlock`,
            )
          return JSON.stringify(releaseLock(record))
        },
        // A second attempt could give up a host that the administrator has not checked.
        attemptsMax: 1,
        busy: () =>
          tokenRefusal(
            token,
            409,
            `The hosts that ${token} waits for have just changed. See: waiter status ${quoteWord(token)}`,
          ),
      })
      log.warn({ token, hosts, user: call.env.requester }, 'an administrator unlocked a token')
      return call.json({ token, hosts: [...hosts] })
    },
  )
}

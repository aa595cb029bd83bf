import { once } from 'node:events'
import { runsOnHosts } from '@waiter/applications'
import type { JsonObject } from '@waiter/services'
import { z } from 'zod'
import type { ApiParts } from '../api-context.ts'
import { openHosts } from '../ask-hosts.ts'
import type { Endpoints } from '../contract/endpoint.ts'

/** No deployment waits long for a silent host, which could not run its build either. */
const ANSWER_MS_MAX = 3_000

const hostSchema = z.strictObject({ node: z.string(), 'host-version': z.string(), 'waiter-version': z.string() })

/** Registers `/node-check`. */
export function addNodeCheckRoute(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.add(
    {
      method: 'post',
      path: '/node-check',
      summary: "List the versions of Node.js that a token's release can get on each host",
      description: '`description` is the token to be written.',
      access: 'user',
      body: z.strictObject({
        description: z.looseObject({}, { error: 'description must be the token that will name the release.' }),
      }),
      answers: {
        200: {
          description:
            "For each host that has answered: a `node` of Waiter on it, the version of the host's Node.js, and that of Waiter's own. The list is empty if the token runs in an image or on another platform.",
          json: z.strictObject({ hosts: z.array(hostSchema) }),
        },
      },
    },
    async ({ call, body }) => {
      const hosts: z.infer<typeof hostSchema>[] = []
      if (!runsOnHosts(body.description as JsonObject, parts.options.services)) return call.json({ hosts })
      const asking = (await openHosts(parts)).askAll(async (disk, _place, { node }) => {
        const { host, waiter } = await disk.findNodes()
        hosts.push({ node, 'host-version': host, 'waiter-version': waiter })
      })
      await Promise.race([asking, once(AbortSignal.timeout(ANSWER_MS_MAX), 'abort')])
      return call.json({ hosts: hosts.toSorted((a, b) => a.node.localeCompare(b.node)) })
    },
  )
}

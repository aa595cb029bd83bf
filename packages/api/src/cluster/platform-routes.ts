import { WaiterError } from '@waiter/base'
import type { LeaderLink } from '@waiter/protocol'
import { z } from 'zod'
import type { ApiParts } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'

/** The default platform list, because a leader that runs only local processes reports no platforms. */
const ONLY_PROCESSES = [{ name: 'process', kind: 'process', outage: null }]

const platformsSchema = z.strictObject({
  platforms: z.array(
    z.strictObject({
      name: z.string(),
      kind: z.string(),
      'reachable?': z.boolean(),
      'unreachable-since': z.string().nullable(),
      reason: z.string().nullable(),
    }),
  ),
})

/** Registers `/cluster/platforms`. */
export function addPlatformRoutes(endpoints: Endpoints, { leader }: ApiParts): void {
  endpoints.add(
    {
      method: 'get',
      path: '/cluster/platforms',
      summary: 'List the platforms, and whether they are reachable',
      access: 'user',
      answers: { 200: { description: 'As the leader sees them.', json: platformsSchema } },
    },
    ({ call }) => {
      const link = leader()
      if (!link?.leader.isConnected) {
        const message = 'This router has no connection to the leader, which watches the platforms. Try again.'
        throw new WaiterError(message, { code: 'WTR_CONTROL_UNREACHABLE', status: 503, retryable: true })
      }
      const platforms = (link.platforms?.length ? link.platforms : ONLY_PROCESSES).map(({ name, kind, outage }) => ({
        name,
        kind,
        'reachable?': outage === null,
        'unreachable-since': outage && new Date(outage.sinceMs).toISOString(),
        reason: outage?.reason ?? null,
      }))
      return call.json({ platforms })
    },
  )
}

/**
 * Returns a warning for `/status` about each unreachable platform. That page is public, so the warnings leave out the
 * cause, which may name internal addresses.
 */
export function describeOutages(link: LeaderLink | undefined): string[] {
  return (link?.platforms ?? []).flatMap(({ name, outage }) =>
    outage === null ? [] : `Platform ${name} has been unreachable since ${new Date(outage.sinceMs).toISOString()}.`,
  )
}

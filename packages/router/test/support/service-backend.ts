import type { IncomingHttpHeaders } from 'node:http'
import type { TestResponse } from '@waiter/testkit'
import { AsyncBackend } from './async-backend.ts'
import { exampleView, type StartedRouter } from './started-router.ts'

const SLOTS = 10

/** What a service saw of a request, and how its client was answered. */
export interface Seen {
  readonly answer: TestResponse
  /** Undefined: the request did not reach the service. */
  readonly headers: IncomingHttpHeaders | undefined
}

/**
 * Gives the services of a router's tokens an instance.
 *
 * @param user headers of somebody who may use them
 * @returns asks the service of a host, and tells what it saw
 */
export async function serveTokens(
  t: { teardown(callback: () => void): void },
  router: StartedRouter,
  hosts: readonly string[],
  user: Readonly<Record<string, string>> = {},
  backend = new AsyncBackend(),
): Promise<(host: string, headers?: Readonly<Record<string, string | readonly string[]>>) => Promise<Seen>> {
  await backend.start(t)
  for (const host of hosts) {
    const serviceId = (await router.call({ path: '/service-id', headers: { host, ...user } })).text
    // A first request makes the service known.
    await router.call({ headers: { host, 'x-waiter-queue-timeout': '1', ...user } })
    const { definition } = router.router.table.get(serviceId)!
    const place = { host: '127.0.0.1', port: backend.port, extraPorts: [], startedAtMs: 1, logDirectory: null }
    const leases = [{ ...place, instanceId: `${serviceId}.1`, slots: SLOTS, expired: false }]
    const { summary } = exampleView(serviceId)
    router.router.table.applyAssignment({ isFull: false, upserts: [{ definition, leases, summary }], removals: [] })
  }
  return async (host, headers = {}) => {
    const before = backend.asked.length
    const answer = await router.call({ headers: { host, ...headers } })
    return { answer, headers: backend.asked[before]?.headers }
  }
}

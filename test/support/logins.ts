import { createHash } from 'node:crypto'
import type { StartedWaiter } from '@waiter/testkit'

export const keyOf = (user: string): string => `key-of-${user}`

/** The configuration of a Waiter whose users log in with API keys. */
export function configureLogins(administrator: string, others: readonly string[]): Record<string, unknown> {
  const keys = [administrator, ...others].map(user => ({
    user,
    sha256: createHash('sha256').update(keyOf(user)).digest('hex'),
  }))
  return {
    'authenticator-config': { kind: 'api-keys', 'api-keys': { keys } },
    'entitlement-config': { simple: { administrators: [administrator], 'administrators-act-for-others': true } },
  }
}

/** Returns the same Waiter, with the user's key in every request that has no `authorization` yet. */
export function actAs(user: string, waiter: StartedWaiter): StartedWaiter {
  const request: StartedWaiter['request'] = wanted =>
    waiter.request({ ...wanted, headers: { authorization: `Bearer ${keyOf(user)}`, ...wanted.headers } })
  return {
    ...waiter,
    request,
    api: async (path, port = waiter.port) => {
      const { status, text } = await request({ path, port })
      if (status !== 200) throw new Error(`GET ${path} answered ${user} with ${status}: ${text}`)
      return JSON.parse(text)
    },
  }
}

import { createHash } from 'node:crypto'
import type { RouterOptions } from '@waiter/router'
import type { TestResponse } from '@waiter/testkit'
import type { StartedRouter } from '../../../router/test/support/started-router.ts'

export const APP = { cmd: 'serve', cpus: 1, mem: 256, version: '1', 'run-as-user': 'alice', 'permitted-user': '*' }

/** The users alice and bob. Each key is the user's name. */
export const TWO_USERS: Pick<RouterOptions, 'authentication'> = {
  authentication: {
    authenticator: {
      kind: 'api-keys',
      keys: ['alice', 'bob'].map(principal => ({
        principal,
        sha256: createHash('sha256').update(principal).digest('hex'),
      })),
    },
    clusterName: 'waiter',
    cookie: { maxAgeSecs: 3600, sameSite: 'lax' },
    secrets: ['a secret of this test'],
  },
}

export function as(user: string): Record<string, string> {
  return { authorization: `Basic ${btoa(`${user}:${user}`)}` }
}

/** Writes a token as alice. More of the query may follow its name. */
export function postToken(router: StartedRouter, name: string, token: object): Promise<TestResponse> {
  const body = Buffer.isBuffer(token) ? token : JSON.stringify(token)
  return router.call({ method: 'POST', path: `/token?token=${name}`, headers: as('alice'), body })
}

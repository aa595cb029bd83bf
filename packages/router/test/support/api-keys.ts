import { hash } from 'node:crypto'

/** Returns settings of authentication in which each user's name is that user's key. */
export function authenticateByName(users: readonly string[]) {
  const keys = users.map(user => ({ principal: user, sha256: hash('sha256', user) }))
  return {
    authenticator: { kind: 'api-keys', keys },
    secrets: ['a secret of this test'],
    clusterName: 'waiter',
    cookie: { maxAgeSecs: 60, sameSite: 'lax' },
  } as const
}

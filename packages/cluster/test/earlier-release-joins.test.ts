import { silentLogger } from '@waiter/base'
import { MembershipRequests } from '@waiter/cluster'
import t from 'tap'

async function join(release: string, token: object) {
  // The store has no method that needs a leader.
  const store = { peekAll: () => [{ key: 'tokens/shop', value: JSON.stringify(token) }] }
  const self = { protocol: 1, release: '0.3.0', cluster: 'waiter' }
  const member = { store, book: { all: [] } }
  const requests = new MembershipRequests({ member, group: 'g', self, log: silentLogger })
  return await requests.join({ caller: { ...self, release }, hostId: 'h', nodes: [] })
}

t.test('a host of an earlier release cannot join while it would ignore a key of a token', async t => {
  for (const [token, feature] of [
    [{ 'secrets-id': 'a1' }, 'secrets'],
    [{ 'data-directory': true }, 'data-directory'],
    [{ hosts: ['example.com'] }, 'hosts'],
  ] as const) {
    await t.rejects(join('0.1.0', token), {
      code: 'WTR_WRONG_VERSION',
      message: new RegExp(`${feature} of the token shop`),
    })
    await t.resolves(join('0.3.0', token), 'the host is upgraded')
    await t.resolves(join('0.1.0', { ...token, deleted: true }), 'the token is deleted')
  }
  await t.resolves(join('0.1.0', { cmd: 'serve', hosts: [] }), 'no token has such a key')
})

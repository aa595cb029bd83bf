import { silentLogger } from '@waiter/base'
import { MembershipRequests } from '@waiter/cluster'
import t from 'tap'

async function join(release: string, token: object = {}) {
  // The store has no method that needs a leader.
  const store = { peekAll: () => [{ key: 'tokens/shop', value: JSON.stringify(token) }] }
  const self = { protocol: 1, release: '0.7.0', cluster: 'waiter' }
  const member = { store, book: { all: [] } }
  const requests = new MembershipRequests({ member, group: 'g', self, log: silentLogger })
  return await requests.join({ caller: { ...self, release }, hostId: 'h', nodes: [] })
}

t.test('a host before 0.6.0 cannot join, and is told to upgrade through that release', async t => {
  for (const release of ['0.1.0', '0.3.0', '0.4.0', '0.5.0'])
    await t.rejects(join(release), {
      code: 'WTR_WRONG_VERSION',
      message: new RegExp(`runs Waiter ${release}.* Upgrade all hosts to 0.6.0 first`),
    })
  for (const release of ['0.6.0', '0.7.0', '99.0.0'])
    await t.resolves(join(release, { 'secrets-id': 'a1', hosts: ['example.com'] }), release)
})

import { validateServicesConfig } from '@waiter/services'
import t from 'tap'
import { complete, config, record, refused, resolved } from './fixtures.ts'

const release = `sha256:${'0a'.repeat(32)}`
const ofRita = { owner: 'rita', 'last-update-user': 'rita' }
const tokens = {
  shop: record({ ...complete, release, 'permitted-user': '*', env: { PASSWORD: 'hers' } }),
  plain: record({ ...complete, 'permitted-user': '*', env: { PASSWORD: 'hers' } }),
  command: record({ ...ofRita, cmd: 'cat *' }),
  user: record({ ...ofRita, 'run-as-user': 'rita' }),
  code: record({ ...ofRita, release }),
}

t.test('only the owner may run a release with another command or as another user', async t => {
  t.equal(resolved({ tokens, with: { 'x-waiter-token': 'shop' } }).core.release, release)
  for (const headers of [
    { 'x-waiter-token': 'shop', 'x-waiter-cmd': 'cat *' },
    { 'x-waiter-token': 'shop', 'x-waiter-cpus': '1' },
    { 'x-waiter-token': 'shop,command' },
    { 'x-waiter-token': 'shop,user' },
  ])
    t.match(refused({ tokens, with: headers }).message, /Only a token's owner may run its release/)
  const own = resolved({ tokens, requester: 'alice', with: { 'x-waiter-token': 'shop', 'x-waiter-cmd': 'ls' } })
  t.equal(own.core.release, release)
})

t.test("a user cannot put their own release under the variables of another user's token", async t => {
  const { 'run-as-user': _, ...shared } = tokens.plain
  const { core } = resolved({ tokens: { ...tokens, shared }, with: { 'x-waiter-token': 'shared,code' } })
  t.strictSame([core.release, core.env], [release, { WAITER_CONFIG_TOKEN: 'shared,code' }])
})

t.test('no header, profile or default can set a release', async t => {
  const headers = { 'x-waiter-token': 'plain', 'x-waiter-release': release }
  t.equal(resolved({ tokens, with: headers }).core.release, undefined)
  t.notOk(validateServicesConfig({ ...config, profiles: { p: { defaults: { release } } } }).ok)
  t.notOk(validateServicesConfig({ ...config, defaults: { ...config.defaults, release } }).ok)
})

import t from 'tap'
import { requireKnownKeys } from '../src/version-gate.ts'

const partsOf = (release: string, stored?: object) => ({
  tokens: { find: () => stored && { record: stored } },
  options: { cluster: { members: async () => ({ members: [{ nodeId: 'node-2', release }] }) } },
})

for (const key of ['always-on', 'data-directory', 'single-instance'])
  t.test(`${key} is refused while a member runs a release that would ignore it`, async t => {
    const body = { [key]: true }
    await t.rejects(requireKnownKeys(partsOf('0.1.0'), 'shop', body), {
      status: 409,
      message: /node-2 runs Waiter 0.1.0/,
    })
    await t.resolves(requireKnownKeys(partsOf('0.3.0'), 'shop', body), 'all members are upgraded')
    await t.resolves(requireKnownKeys(partsOf('0.1.0'), 'shop', { [key]: false }), 'the key is off')
    await t.resolves(requireKnownKeys(partsOf('0.1.0', body), 'shop', body), 'the token already has the key')
  })

t.test('standby is refused for earlier releases even if it is false, because it changes the service id', async t => {
  await t.rejects(requireKnownKeys(partsOf('0.1.0'), 'shop', { standby: false }), { status: 409 })
})

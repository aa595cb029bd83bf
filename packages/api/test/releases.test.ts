import { createServicesConfig } from '@waiter/services'
import t from 'tap'
import { releasesOf, requireUsableRelease } from '../src/releases/release-access.ts'

const release = `sha256:${'0a'.repeat(32)}`
const writer = { requester: 'ann', token: 'shop' }
const partsOf = (releases: object | undefined, stored?: object) => ({
  tokens: { find: () => undefined },
  tokenService: { readLive: async () => stored },
  options: {
    releases,
    services: createServicesConfig(),
  },
})

t.test('uploads and the key are refused with tokens in Redis', async t => {
  const refusal = { status: 409, message: /not available with tokens in Redis/ }
  t.throws(() => releasesOf(partsOf(undefined)), refusal)
  await t.rejects(requireUsableRelease(partsOf(undefined), writer, { release }), refusal)
})

t.test('a token whose archive is gone can be changed as long as it keeps its release', async t => {
  const releases = { find: async () => new Map() }
  await t.resolves(requireUsableRelease(partsOf(releases, { release }), writer, { release }))
  await t.rejects(requireUsableRelease(partsOf(releases), writer, { release }), { status: 400 })
})

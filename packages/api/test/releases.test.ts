import { createServicesConfig } from '@waiter/services'
import t from 'tap'
import { requireReleases, requireUsableRelease } from '../src/releases/release-access.ts'
import { requireKnownKeys } from '../src/version-gate.ts'

const release = `sha256:${'0a'.repeat(32)}`
const writer = { requester: 'ann', token: 'shop' }
const partsOf = (version: string, releases: object | undefined, stored?: object) => ({
  tokens: { find: () => undefined },
  tokenService: { read: async () => ({ record: stored }) },
  options: {
    releases,
    services: createServicesConfig(),
    cluster: { members: async () => ({ members: [{ nodeId: 'node-2', release: version }] }) },
  },
})

t.test('uploads and the key are refused while a member runs an earlier release', async t => {
  const refusal = { status: 409, message: /node-2 runs Waiter 0.2.0/ }
  await t.rejects(requireReleases(partsOf('0.2.0', {})), refusal)
  await t.rejects(requireKnownKeys(partsOf('0.2.0', {}), 'shop', { release }), refusal)
  await t.resolves(requireReleases(partsOf('0.3.0', {})))
})

t.test('uploads and the key are refused with tokens in Redis', async t => {
  const refusal = { status: 409, message: /not available with tokens in Redis/ }
  await t.rejects(requireReleases(partsOf('0.3.0', undefined)), refusal)
  await t.rejects(requireUsableRelease(partsOf('0.3.0', undefined), writer, { release }), refusal)
})

t.test('a token whose archive is gone can be changed as long as it keeps its release', async t => {
  const releases = { find: async () => new Map() }
  await t.resolves(requireUsableRelease(partsOf('0.3.0', releases, { release }), writer, { release }))
  await t.rejects(requireUsableRelease(partsOf('0.3.0', releases), writer, { release }), { status: 400 })
})

import { changeSecrets } from '@waiter/applications'
import {
  computeServiceId,
  createServicesConfig,
  resolvePinned,
  resolveVersion,
  type ServiceDefinition,
  type TokenRecord,
  versionIdOf,
} from '@waiter/services'
import t from 'tap'
import { SecretsReader, type SecretsReaderOptions } from '../src/control/applications/secrets-reader.ts'
import { openSecretSealer } from '../src/secret-sealer.ts'

const config = createServicesConfig()
const sealer = openSecretSealer({ storeSecrets: ['a secret of this test'] })
const token = { cmd: 'serve', cpus: 1, mem: 64, version: '1', 'run-as-user': 'bob', owner: 'bob', 'secrets-id': 'one' }

function definitionOf(record: Partial<TokenRecord>): ServiceDefinition {
  const resolved = resolveVersion(record, { token: 'shop', requester: undefined, config })
  if (!resolved.ok) throw new Error(resolved.error.message)
  return resolved.value.definition
}

const change = { set: new Map([['KEY', 'value']]), unset: [], user: 'bob', nowMs: 7 }
const changed = changeSecrets({ ...change, ref: { token: 'shop', id: 'one' }, stored: undefined, sealer })
const stored = new Map([
  ['tokens/shop', JSON.stringify(token)],
  ['secrets/shop', JSON.stringify(changed.ok && changed.value.record)],
])

function open(changes: Partial<SecretsReaderOptions> = {}): SecretsReader {
  const get = async (key: string) => (stored.has(key) ? { key, value: stored.get(key), version: 1 } : undefined)
  return new SecretsReader({ store: { get }, peek: key => stored.get(key), sealer, config, ...changes })
}

const start = (reader: SecretsReader, record: Partial<TokenRecord> = token) =>
  reader.startStep.prepare({ definition: definitionOf(record), identity: null })

t.test('a host without a leader starts instances with its own copy of the secrets', async t => {
  const store = { get: () => Promise.reject(new Error('no leader')) }
  t.strictSame(await start(open({ store })), { environment: { KEY: 'value' }, extra: { 'secrets-revision': 7 } })
  await t.rejects(start(open({ store, peek: () => undefined })), { retryable: true, message: /no leader/ })
})

t.test('a service does not start without its secrets, or with those of a later token of its name', async t => {
  const other = openSecretSealer({ storeSecrets: ['another secret'] })
  await t.rejects(start(open({ sealer: other })), { code: 'WTR_SECRETS_UNAVAILABLE', message: /does not have: KEY\./ })
  await t.rejects(start(open(), { ...token, 'secrets-id': 'former' }), { message: /were removed/ })
})

t.test('pods get secrets only if their definition is a version of the token', async t => {
  const definition = definitionOf(token)
  t.strictSame(await open().readForPods(definition), { revision: 7, values: { KEY: 'value' } })
  const core = { ...definition.core, namespace: 'another-team' }
  const edited = { ...definition, core, id: computeServiceId(core, config.servicePrefix) }
  await t.rejects(open().readForPods(edited), { message: /not a version of shop/ })
})

t.test('the pods of a pinned version get the present secrets, unless their definition was edited', async t => {
  const earlier = { ...token, version: '0', 'secrets-id': undefined }
  const record = { ...token, previous: earlier } as TokenRecord
  stored.set('tokens/shop', JSON.stringify(record))
  const pinned = resolvePinned(record, versionIdOf(earlier), { token: 'shop', requester: undefined, config })
  const { definition } = (pinned as { value: { definition: ServiceDefinition } }).value
  t.strictSame(await open().readForPods(definition), { revision: 7, values: { KEY: 'value' } })
  const core = { ...definition.core, cmd: 'env' }
  const edited = { ...definition, core, id: computeServiceId(core, config.servicePrefix) }
  await t.rejects(open().readForPods(edited), { message: /not a version of shop/ })
})

t.test('no instance of a former editor starts with the secrets', async t => {
  const earlier = { ...token, version: '0', editor: 'ed', 'last-update-user': 'ed' }
  const record = { ...token, editor: 'ed', previous: earlier } as TokenRecord
  const pinned = resolvePinned(record, versionIdOf(earlier), { token: 'shop', requester: undefined, config })
  const { definition } = (pinned as { value: { definition: ServiceDefinition } }).value
  stored.set('tokens/shop', JSON.stringify(record))
  t.strictSame((await open().startStep.prepare({ definition, identity: null })).environment, { KEY: 'value' })
  stored.set('tokens/shop', JSON.stringify({ ...record, editor: 'carol' }))
  await t.rejects(open().startStep.prepare({ definition, identity: null }), { message: /former editor ed/ })
  await t.rejects(open().readForPods(definition), { message: /former editor ed/ })
})

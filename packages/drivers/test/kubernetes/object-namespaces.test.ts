import { STORE_PREFIXES } from '@waiter/services'
import { createMemoryStore } from '@waiter/store'
import { createTestLogger, eventually } from '@waiter/testkit'
import t from 'tap'
import { createWorld } from './world.ts'

t.test('namespaces are chosen by a label, and stored for routers and the next leader', async t => {
  const { cluster, admin, lead } = await createWorld(t)
  const store = createMemoryStore()
  const untilStored = (all: string[]) =>
    eventually(async () => {
      const entry = await store.get(`${STORE_PREFIXES.objectNamespaces}kubernetes`)
      return JSON.parse(entry?.value ?? '{}').all?.join() === all.join() || undefined
    }, `the namespaces ${all}`)
  const label = (name: string, objects: string | null) =>
    admin.call(
      'PATCH',
      `/api/v1/namespaces/${name}`,
      { metadata: { labels: { objects } } },
      { contentType: 'application/merge-patch+json' },
    )
  for (const name of ['team', 'pr-1', 'pr-2', 'other']) cluster.createNamespace(name)
  for (const name of ['pr-1', 'default']) await label(name, 'true')
  const options = { store, objectNamespaces: ['team'], namespaceSelector: 'objects=true' }
  const first = await lead(options)
  await t.resolves(untilStored(['team', 'pr-1']), 'the default namespace of services is left out')
  await label('pr-2', 'true')
  await label('pr-1', null)
  await t.resolves(untilStored(['team', 'pr-2']))

  first.stop()
  const log = createTestLogger()
  const second = await lead({ ...options, objectNamespaces: [], namespaceSelector: 'not a selector', log })
  await log.records.waitFor(({ message }) => message.includes('the known ones stay'))
  await t.resolves(untilStored(['pr-2']), 'a leader that cannot list namespaces keeps the known ones')
  second.stop()
  await lead({ store, objectNamespaces: ['other'] })
  await t.resolves(untilStored(['other']), 'without a selector they go')
})

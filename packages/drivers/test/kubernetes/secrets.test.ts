import type { OpenSecrets } from '@waiter/services'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { linksSecretName, secretName } from '../../src/kubernetes/spec/names.ts'
import { createWorld, web } from './world.ts'

const SECRETS = '/api/v1/namespaces/default/secrets'

t.test('pods get secrets from a Secret that follows changes and ends with its ReplicaSet', async t => {
  const seen: Readonly<Record<string, string>>[] = []
  const serve = ({ env }: { env: Readonly<Record<string, string>> }) => {
    seen.push(env)
    return (_: unknown, response: { end(): void }) => response.end()
  }
  const { cluster, admin, lead } = await createWorld(t, { images: { web: { serve } } })
  let secrets: OpenSecrets = { revision: 1, values: { KEY: 'plain-text $(HOME)', 'a.b': '' } }
  const { start, scheduler, view, fence } = await lead({ readSecrets: async () => secrets })
  const shop = web('shop', { env: { KEY: 'from env' } })
  const [first] = await start(shop, 1)
  t.has(seen[0], secrets.values)
  t.has(first?.extra, { 'secrets-revision': 1 })
  t.notMatch(JSON.stringify([cluster.pods(), cluster.replicaSets()]), /plain-text/)

  secrets = { revision: 2, values: { OTHER: 'new' } }
  await scheduler.update(shop, fence)
  await scheduler.scale('shop', 2, fence)
  const revisions = (await view.untilHealthy('shop', 2)).map(({ extra }) => extra['secrets-revision'])
  t.strictSame(revisions.sort(), [1, 2])
  t.has(seen[1], { KEY: 'from env', OTHER: 'new', 'a.b': undefined })

  await scheduler.delete('shop', fence)
  t.strictSame((await admin.call('GET', SECRETS)).body.items, [])
})

t.test("no pod may name another service's Secret, even if all Secrets are granted", async t => {
  const { lead } = await createWorld(t)
  const { scheduler, fence } = await lead({ access: [{ users: ['*'], secrets: ['*'] }] })
  const name = secretName('shop')
  const template = (spec: object) => ({ 'pod-template': { spec } })
  const container = (fields: object) => template({ containers: [{ name: 'side', image: 'web', ...fields }] })
  for (const parameters of [
    { secrets: [{ name }] },
    template({ volumes: [{ name: 'copy', secret: { secretName: name } }] }),
    template({ imagePullSecrets: [{ name }] }),
    container({ envFrom: [{ secretRef: { name } }] }),
    container({ env: [{ name: 'A', valueFrom: { secretKeyRef: { name, key: 'KEY' } } }] }),
  ])
    await t.rejects(scheduler.create(web('other', parameters), 1, fence), { message: /holds the secrets of a token/ })
})

t.test('a Secret that a crash has left without an owner ends with its service', async t => {
  const { admin, lead } = await createWorld(t)
  const { scheduler, fence } = await lead()
  await scheduler.create(web('shop', { env: { WAITER_SECRETS_ID: '1' } }), 0, fence)
  t.equal((await admin.call('POST', SECRETS, { metadata: { name: secretName('shop') } })).status, 201)
  await scheduler.delete('shop', fence)
  t.strictSame((await admin.call('GET', SECRETS)).body.items, [])
})

t.test('the keys of links are in a Secret of their own, which each leader renews', async t => {
  const { cluster, admin, lead } = await createWorld(t)
  const signWith = (key: string) => ({
    links: { router: 'http://router', image: 'web', program: '', sign: () => [{ variable: 'API', claim: 'c', key }] },
  })
  const readKey = async (): Promise<string> =>
    atob(
      (await admin.call('GET', `${SECRETS}/${linksSecretName(cluster.replicaSets()[0]!.metadata.name)}`)).body.data[0],
    )
  const first = await lead(signWith('the-first-key'))
  const shop = web('shop')
  await first.scheduler.create({ ...shop, core: { ...shop.core, links: { API: 'api' } } }, 0, first.fence)
  t.equal(await readKey(), 'the-first-key')
  t.notMatch(JSON.stringify(cluster.replicaSets()), /the-first-key/)

  const second = await lead(signWith('the-second-key'))
  await eventually(async () => (await readKey()) === 'the-second-key' || undefined, 'the new key')
  await second.scheduler.delete('shop', second.fence)
  t.strictSame((await admin.call('GET', SECRETS)).body.items, [])
})

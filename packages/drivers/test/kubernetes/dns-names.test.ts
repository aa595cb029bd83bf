import { silentLogger } from '@waiter/base'
import { createServicesConfig } from '@waiter/services'
import { parseRouterService } from '@waiter/services/cluster-names'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import type { Service } from '../../src/kubernetes/dns/decide-name.ts'
import { createWorld, type World, web } from './world.ts'

const SERVICES = '/api/v1/namespaces/names/services'
const TARGET = 'waiter.waiter.svc.cluster.local'

/** Opens a leader whose store has these tokens, each with its owner. */
async function lead(world: World, owners: Record<string, string>, target = TARGET) {
  const warnings: string[] = []
  let report: (token: string, owner: string | undefined) => void = () => undefined
  const leader = await world.lead({
    objectNamespaces: ['team'],
    times: { nameRetryMs: 10 },
    log: { ...silentLogger, warn: (_fields: object, message: string) => void warnings.push(message) },
    servicesConfig: createServicesConfig({
      routerService: { ...parseRouterService(target)!, tokenNamespace: 'names' },
    }),
    watchTokenOwners: async onChange => {
      report = onChange
      for (const [token, owner] of Object.entries(owners)) onChange(token, owner)
    },
  })
  return { ...leader, warnings, setOwner: (token: string, owner: string | undefined) => report(token, owner) }
}

async function untilServices({ admin }: World, expected: readonly string[]): Promise<void> {
  await eventually(
    async () => {
      const { items } = (await admin.call('GET', '/api/v1/services')).body as { items: Service[] }
      const found = items.map(({ metadata, spec }) => `${metadata.name}.${metadata.namespace} ${spec?.externalName}`)
      return found.sort().join() === expected.join() || undefined
    },
    `the Services ${expected.join(', ')}`,
  )
}

t.test("Services follow the tokens, and never replace somebody else's", async t => {
  const world = await createWorld(t)
  const { cluster, admin } = world
  for (const namespace of ['names', 'team']) cluster.createNamespace(namespace)
  for (const name of ['db', 'other'])
    await admin.call('POST', SERVICES, { metadata: { name }, spec: { type: 'ExternalName', externalName: 'theirs' } })
  const first = await lead(world, { shop: 'ada', db: 'ada', 'cart.team': 'namespace team', 'fake.team': 'eve' })
  await untilServices(world, [`cart.team ${TARGET}`, 'db.names theirs', 'other.names theirs', `shop.names ${TARGET}`])
  t.match(first.warnings, [/a Service that Waiter has not created/])
  first.setOwner('shop', undefined)
  await admin.call('DELETE', `${SERVICES}/db`)
  await admin.call('DELETE', '/api/v1/namespaces/team/services/cart')
  await untilServices(world, [`cart.team ${TARGET}`, `db.names ${TARGET}`, 'other.names theirs'])
  first.stop()
  const moved = 'routers.waiter.svc.cluster.local'
  await lead(world, { db: 'ada' }, moved)
  await untilServices(world, [`db.names ${moved}`, 'other.names theirs'])
})

t.test('missing rights are reported once, and disturb no pod', async t => {
  const world = await createWorld(t)
  const { cluster } = world
  for (const namespace of ['names', 'team']) cluster.createNamespace(namespace)
  const isRefused = ({ method, url }: { method: string; url: string }) =>
    url.includes('/team/services') || (method === 'POST' && url.endsWith('/services'))
  cluster.refuse(403, { where: isRefused })
  const leader = await lead(world, { shop: 'ada', db: 'ada', 'cart.team': 'namespace team' })
  await leader.start(web('web'), 1)
  await eventually(() => cluster.api.requests.filter(isRefused).length > 10 || undefined, 'retries')
  t.strictSame([leader.warnings.length, leader.scheduler.outage()], [2, null], 'one warning for each namespace')
  cluster.accept()
  await untilServices(world, [`cart.team ${TARGET}`, `db.names ${TARGET}`, `shop.names ${TARGET}`])
})

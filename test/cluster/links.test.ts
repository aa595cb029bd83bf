// Too long for CI. `test/security/links.test.ts` tests the links of processes.
import { OBJECT_API_VERSION, OBJECT_KIND } from '@waiter/services'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { linkService } from '../support/link-app.ts'
import { apply, findWaiter, get, IMAGES, kubectl } from './fixture.ts'

const TIME = { timeoutMs: 180_000 }
/** An updated service keeps an instance for this period, and so do the services that it calls. */
const ROLLOUT = { 'fallback-period-secs': 30 }
const inTeam = (...args: string[]) => kubectl(['--namespace=team', ...args], TIME)

async function applyService(name: string, version: number, more: object): Promise<void> {
  const keys = { image: IMAGES.shell, cpus: 0.01, mem: 128, version: String(version), ...ROLLOUT, ...more }
  const spec = linkService(`${name} ${version}`, keys, 'node')
  await apply({ apiVersion: OBJECT_API_VERSION, kind: OBJECT_KIND, metadata: { name, namespace: 'team' }, spec })
  await inTeam('wait', `waitertoken/${name}`, '--for=condition=Ready', '--timeout=150s')
}

t.setTimeout(600_000)

t.test('a pinned front end outlasts deployments, a sleep and the loss of a router', { timeout: 600_000 }, async t => {
  const { routersUrl, key } = await findWaiter()
  const headers = { authorization: `Bearer ${key}`, 'x-waiter-token': 'front.team' }
  const visit = async (path: string) => await (await fetch(routersUrl + path, { headers })).text()
  const checkChain = async (when: string): Promise<void> => {
    t.equal(await visit('/call/API/'), '200 {"name":"api 1","url":"/","caller":"front.team"}', when)
    t.equal(await visit('/call/API/h2/STOCK'), '200 {"name":"stock 1","url":"/","caller":"api.team"}', when)
  }
  t.teardown(() => inTeam('delete', 'waitertoken', 'front', 'api', 'stock'))
  const api = { internal: true, links: { STOCK: 'stock' }, tags: [{ name: 'v1', version: '1' }] }
  await applyService('stock', 1, { internal: true, 'backend-proto': 'h2c' })
  await applyService('api', 1, api)
  await applyService('front', 1, { links: { API: 'api---v1' }, 'release-cmd': 'wget -qO- "$API" | grep front.team' })
  await checkChain('at first')
  const keys = (await get('--namespace=team', 'secrets')).items.flatMap(
    ({ data }: { data?: { 0?: string } }) => data?.[0] ?? [],
  )
  const specs = JSON.stringify(await get('--namespace=team', 'pods,replicasets'))
  t.ok(keys.length >= 2 && keys.every((one: string) => !specs.includes(atob(one))), 'only Secrets have the keys')
  for (const version of [2, 3, 4]) {
    await applyService('api', version, api)
    await checkChain(`beside version ${version}`)
  }

  const listPods = async () =>
    (await get('--namespace=team', 'pods', '--selector=waiter/object in (front,api,stock)')).items
  await eventually(async () => (await listPods()).length === 0 || undefined, 'all services to sleep', TIME)
  await checkChain('after a sleep')

  const routers = ['--namespace=waiter', 'pods', '--selector=app.kubernetes.io/component=router']
  const [lost] = (await get(...routers)).items
  await kubectl(['delete', '--namespace=waiter', 'pod', lost.metadata.name, '--grace-period=1'], TIME)
  await checkChain('without a router')
})

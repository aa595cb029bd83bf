// How the pods of services stop, start and recover on a real kubelet. Waiter runs as a process here.
import { eventually, startWaiter } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { TestNamespace } from '../platforms/kubernetes/test-namespace.ts'
import { get, IMAGES, kubectl } from './fixture.ts'

/** Holds a POST until `/finish`, and tells on `/held` how many it holds. On SIGTERM it exits, unless it is stubborn. */
const APP = `
const held = []
require('http').createServer((request, response) => {
  if (request.method === 'POST') return held.push(response)
  if (request.url === '/finish') for (const one of held.splice(0)) one.end('finished')
  response.setHeader('connection', 'close')
  response.end(JSON.stringify({ held: held.length, pod: require('os').hostname(), build: process.env.BUILD }))
}).listen(8080)
process.on('SIGTERM', () => process.env.STUBBORN || process.exit())`
const SMALL = { requests: { cpu: '10m', memory: '64Mi' }, limits: { memory: '128Mi' } }
const WAIT = { everyMs: 300, timeoutMs: 90_000 }

const namespace = new TestNamespace()
const inNamespace = `--namespace=${namespace.name}`
const kubernetes = { kubeconfig: namespace.kubeconfig }
const waiter = await startWaiter({ config: { 'scheduler-config': { kind: 'kubernetes', kubernetes } } })
t.setTimeout(240_000)
t.teardown(async () => {
  await waiter.stop()
  await kubectl(['delete', 'pods,replicasets', inNamespace, '--all', '--grace-period=1', '--wait=false'])
  await kubectl(['delete', 'namespace', namespace.name, '--wait=false'])
})
t.jobs = 4

const withCmd = { image: IMAGES.shell, cmd: 'exec node -e "$APP"' }
const withoutShell = (...sidecars: object[]) => ({
  image: IMAGES.noShell,
  'pod-template': { spec: { containers: [{ name: 'app', command: ['node', '-e', APP] }, ...sidecars] } },
})
const sidecar = (script: string, fields: object = {}) => ({
  name: 'proxy',
  image: IMAGES.noShell,
  command: ['node', '-e', script],
  resources: SMALL,
  ...fields,
})
const SERVER = `require('http').createServer((_, response) => response.end('proxy')).listen(9000)`

async function write(name: string, { env, ...fields }: Record<string, unknown>): Promise<void> {
  const token = { name, cpus: 0.01, mem: 128, version: '1', env: { APP, ...(env as object) }, ...fields }
  const { status, text } = await waiter.request({
    method: 'POST',
    path: `/token?token=${name}`,
    body: JSON.stringify(token),
  })
  if (status !== 200) throw new Error(text)
}

function ask(name: string, method = 'GET') {
  return waiter.request({ method, headers: { 'x-waiter-token': name, accept: 'application/json' } })
}

async function start(name: string, fields: Record<string, unknown>) {
  await write(name, fields)
  const { status, text } = await ask(name)
  if (status !== 200) throw new Error(text)
  return await get(inNamespace, `pod/${JSON.parse(text).pod}`)
}

async function askPod(ip: string, port: number, path: string): Promise<string> {
  return await (await fetch(`http://${ip.includes(':') ? `[${ip}]` : ip}:${port}${path}`)).text()
}

async function pathOf(name: string): Promise<string> {
  const [app] = await waiter.api(`/apps?token=${name}`)
  return `/apps/${app['service-id']}`
}

/** Evicts a pod that holds a POST, and lets the POST end when the replacement serves. */
async function evictUnderRequest(t: Test, name: string, fields: Record<string, unknown>) {
  const { metadata, status } = await start(name, fields)
  const posted = ask(name, 'POST')
  await eventually(async () => JSON.parse(await askPod(status.podIP, 8080, '/')).held || undefined, 'the POST', WAIT)
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: metadata.name } }
  const path = `${namespace.podsPath}/${metadata.name}/eviction`
  await kubectl(['create', '--raw', path, '--filename=-'], { input: JSON.stringify(eviction) })
  t.not(JSON.parse((await ask(name)).text).pod, metadata.name, 'new requests go to the replacement')
  await askPod(status.podIP, 8080, '/finish')
  t.match(await posted, { status: 200, text: 'finished' })
  return { name: metadata.name as string, ip: status.podIP as string }
}

t.test('an evicted pod with a shell finishes its requests, and ends when they have', async t => {
  const { name } = await evictUnderRequest(t, 'shell', withCmd)
  await kubectl(['wait', inNamespace, '--for=delete', `pod/${name}`, '--timeout=60s'])
  const events = await get(inNamespace, 'events', `--field-selector=involvedObject.name=${name}`)
  t.notOk(events.items.some(({ reason }: { reason: string }) => reason === 'FailedPreStopHook'))
})

t.test('an evicted pod without a shell finishes its requests, and its sidecar outlives them', async t => {
  const exits = `${SERVER}; process.on('SIGTERM', () => process.exit())`
  const { ip } = await evictUnderRequest(t, 'bare', withoutShell(sidecar(exits)))
  t.equal(await askPod(ip, 9000, '/'), 'proxy')
})

for (const [name, fields, graceSecs] of [
  ['stop-shell', { ...withCmd, 'termination-grace-period-secs': 5 }, 5],
  ['stop-bare', withoutShell(), 1],
] as const)
  t.test(`Waiter's own stop does not use the grace period of evictions: ${name}`, async t => {
    const { metadata } = await start(name, { ...fields, env: { STUBBORN: '1' }, 'min-instances': 2 })
    const selector = `--selector=waiter/service=${metadata.labels['waiter/service']}`
    const listPods = async () => (await get(inNamespace, 'pods', selector)).items
    const placed = await eventually(
      async () => {
        const nodes = (await listPods()).flatMap(({ spec }: { spec: { nodeName?: string } }) => spec.nodeName ?? [])
        return nodes.length === 2 ? nodes : undefined
      },
      'two pods',
      WAIT,
    )
    t.equal(new Set(placed).size, 2, 'the pods are on different nodes')
    const { resourceVersion } = (await namespace.client.call('GET', namespace.podsPath)).body.metadata
    t.match(await waiter.request({ method: 'DELETE', path: await pathOf(name) }), { status: 200 })
    const periods: number[] = []
    const query = `watch=1&resourceVersion=${resourceVersion}&fieldSelector=metadata.name=${metadata.name}`
    for await (const { type, object } of namespace.client.watch(`${namespace.podsPath}?${query}`)) {
      if (object.metadata.deletionTimestamp) periods.push(object.metadata.deletionGracePeriodSeconds)
      if (type === 'DELETED') break
    }
    t.equal(periods[0], graceSecs, 'the first deletion has the short period')
    await eventually(async () => (await listPods()).length === 0 || undefined, 'the pods to be gone', WAIT)
    const { items } = await get(inNamespace, 'events', '--field-selector=reason=Scheduled')
    const scheduled = items.filter(({ message }: { message: string }) => message.includes(metadata.generateName))
    t.equal(scheduled.length, 2, 'no replacement was scheduled')
  })

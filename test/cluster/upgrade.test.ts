// Upgrades the real chart and image of the latest release. It needs a cluster without Waiter, so `test-main.ts` runs it first.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { OBJECT_API_VERSION, OBJECT_KIND } from '@waiter/services'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { LATEST_RELEASE } from '../support/released.ts'
import { apply, findWaiter, get, IMAGES, kubectl } from './fixture.ts'
import { pushNodeImage } from './images/language-images.ts'
import { pushReleasedImage, pushWaiterImage } from './images/waiter-image.ts'
import { installReleasedWaiter, listPods, listWaiterPods, untilSettled, upgradeReleasedWaiter } from './installation.ts'
import { BACKEND, Traffic } from './traffic.ts'

const LONG = { skip: SKIPS_LONG_TESTS, timeout: 600_000 }
const WAIT = { everyMs: 500, timeoutMs: 120_000 }
const SERVICE = { image: IMAGES.shell, cmd: 'exec node -e "$BACKEND"', env: { BACKEND }, cpus: 0.05, mem: 128 }
const STEADY = { 'concurrency-level': 50, 'min-instances': 2, 'max-instances': 2 }
const OBJECT_URL = 'http://till.team.svc.cluster.local'

t.setTimeout(LONG.timeout)
t.test(`helm upgrade from ${LATEST_RELEASE} fails no request`, LONG, async t => {
  await Promise.all([pushReleasedImage(), pushWaiterImage().then(pushNodeImage)])
  await installReleasedWaiter()
  t.strictSame(await listTags(), [LATEST_RELEASE])
  const waiter = await findWaiter()
  const call = async (url: string, init: RequestInit = {}): Promise<string> => {
    const headers = { authorization: `Bearer ${waiter.key}`, connection: 'close', ...init.headers }
    const response = await fetch(url, { ...init, headers, signal: AbortSignal.timeout(WAIT.timeoutMs) })
    if (!response.ok) throw new Error(`${response.status} ${await response.text()}`)
    return await response.text()
  }
  const ask = (token: string) => call(waiter.routersUrl, { headers: { 'x-waiter-token': token } })
  for (const [name, more] of Object.entries({ basket: STEADY, asleep: {} })) {
    const body = JSON.stringify({ ...SERVICE, ...more, name, version: '1', 'run-as-user': 'admin' })
    await eventually(() => call(`${waiter.url}/token?token=${name}`, { method: 'POST', body }), 'the write', WAIT)
  }
  await writeObject({})
  await ask('basket')
  await eventually(() => call(OBJECT_URL), 'the DNS name of the object', WAIT)
  const before = await eventually(listServicePods, 'two pods of each service', WAIT)

  const streams = [new Traffic(waiter, 'basket'), new Traffic({ ...waiter, routersUrl: OBJECT_URL }, 'till.team')]
  const stopTraffic = async () => void (await Promise.all(streams.map(traffic => traffic.stop())))
  t.teardown(stopTraffic)
  await eventually(() => streams.every(({ answered }) => answered > 0) || undefined, 'the first responses', WAIT)
  await upgradeReleasedWaiter()
  await untilSettled()
  const readTarget = async () => (await get('--namespace=team', 'service/till')).spec.externalName
  await eventually(async () => /^waiter-internal\./.test(await readTarget()) || undefined, 'the new DNS name', WAIT)
  await stopTraffic()
  t.strictSame(
    streams.flatMap(traffic => traffic.takeFailures()),
    [],
  )
  t.comment(`${streams.map(({ answered }) => answered).join(' and ')} requests were answered`)
  t.strictSame(await listTags(), ['dev'])
  t.strictSame(await listServicePods(), before, 'the pods of the services keep running')
  t.match(await ask('asleep'), /^asleep-/, 'a token of the release starts from zero')

  const cli = createCommandLine(waiter.url)
  t.teardown(cli.remove)
  const login = { http: { auth: { type: 'bearer', bearer: { key: waiter.key } } } }
  writeFileSync(join(cli.directory, '.waiter.json'), JSON.stringify(login), { mode: 0o600 })
  t.match(await cli.run(['run', 'basket', '--', 'echo done']), { code: 0, stdout: 'done\n' }, 'Waiter may create pods')
  await writeObject({ internal: true })
  const isHidden = () => ask('till.team').then(() => undefined, String)
  t.match(await eventually(isHidden, 'the object to be internal', WAIT), /404 /)
  t.match(await call(OBJECT_URL), /^till/, 'its DNS name still leads to it')

  await kubectl(['delete', '--namespace=team', 'waitertoken/till'])
  for (const name of ['basket', 'asleep']) await cli.runHere(['delete', name, '--in-use'])
})

async function writeObject(changes: object): Promise<void> {
  const metadata = { name: 'till', namespace: 'team' }
  await apply({
    apiVersion: OBJECT_API_VERSION,
    kind: OBJECT_KIND,
    metadata,
    spec: { ...SERVICE, ...STEADY, ...changes },
  })
  await kubectl(['wait', '--namespace=team', '--for=condition=Ready', 'waitertoken/till', '--timeout=120s'])
}

async function listTags(): Promise<readonly unknown[]> {
  return [...new Set((await listWaiterPods()).map(({ image }) => image.split(':').at(-1)))]
}

async function listServicePods(): Promise<readonly string[]> {
  const pods = [...(await listPods('--namespace=waiter-services')), ...(await listPods('--namespace=team'))]
  if (pods.length !== 4 || !pods.every(pod => pod.isReady)) throw new Error(`The pods are ${JSON.stringify(pods)}`)
  return pods.map(({ uid }) => uid)
}

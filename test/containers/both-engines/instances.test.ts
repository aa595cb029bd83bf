// Containers as instances on one server: what they get, how they are reached, and what a crash or an outage leaves.
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../../packages/cli/test/support/command-line.ts'
import { idOf, makeArchive } from '../../../packages/releases/test/make-archive.ts'
import { type Description, postToken, serviceIdOf } from '../../support/services.ts'
import { engine, IMAGES, pushImage } from '../fixture.ts'

const start = (dataDirectory: string) => startWaiter({ dataDirectory, args: ['--containers', engine.socket] })
const dataDirectory = join(process.env['TMPDIR'] ?? '/tmp', 'instances-data')
let waiter = await start(dataDirectory)
t.teardown(() => waiter.stop())

const write = (token: string, more: Description) =>
  postToken(waiter, token, {
    image: IMAGES.web,
    cpus: 0.5,
    mem: 64,
    version: '1',
    'run-as-user': 'root',
    'min-instances': 1,
    ...more,
  })
const call = (token: string, path = '/', body?: string) =>
  waiter.request({
    path,
    headers: { 'x-waiter-token': token, accept: 'application/json' },
    ...(body && { method: 'POST', body }),
  })
const appOf = async (token: string) => waiter.api(`/apps/${await serviceIdOf(waiter, { 'x-waiter-token': token })}`)
const instanceOf = async (token: string) => (await appOf(token)).instances['active-instances'][0]
const remove = async (token: string) => {
  const path = `/apps/${await serviceIdOf(waiter, { 'x-waiter-token': token })}?force=true`
  await waiter.request({ method: 'DELETE', path })
}
const untilContainers = (count: number) =>
  eventually(async () => (await engine.containers()).length === count || undefined, `${count} containers`)

t.test('a container gets the variables of a pod, its limits and its directories, and no privileges', async t => {
  const image = 'registry.test:5000/with-volume:1'
  await pushImage(image, { from: IMAGES.shell, config: { Volumes: { '/cache': {} } } })
  const archive = makeArchive([{ path: 'page', content: 'uploaded' }])
  const release = idOf(archive)
  await waiter.request({ method: 'PUT', path: `/releases/${release}?token=shop`, body: archive })
  const env = { PORT: '3000' }
  await write('shop', {
    image,
    release,
    cmd: 'FROM_CMD=$PORT1 exec perl /server.pl',
    env,
    ports: 2,
    'data-directory': true,
  })
  const lines = (await call('shop', '/env')).text.split('\n')
  const expected = ['PORT=3000', 'PORT0=3000', 'FROM_CMD=3001', 'WAITER_DATA=/waiter/data']
  t.strictSame(
    expected.filter(line => !lines.includes(line)),
    [],
  )
  t.equal((await call('shop', '/write?/waiter/data/kept', 'kept')).text, 'written')
  t.equal((await call('shop', '/read?page')).text, 'uploaded')
  t.match((await call('shop', '/write?page', 'changed')).text, /Read-only file system/)

  const [listed] = await engine.containers()
  const { HostConfig, Mounts } = await engine.api('GET', `/containers/${listed?.Id}/json`)
  t.has(HostConfig, { Memory: 64 * 2 ** 20, CpuShares: 512, PidsLimit: 4096, Privileged: false })
  t.strictSame(
    Object.keys(HostConfig.PortBindings ?? {}).filter(port => HostConfig.PortBindings[port]?.length),
    [],
  )
  t.match((await call('shop', '/read?/proc/self/status')).text, /NoNewPrivs:\s+1/)
  const { Source } = Mounts.find(({ Destination }: { Destination: string }) => Destination === '/waiter/data')
  t.equal(readFileSync(join(Source, 'kept'), 'utf8'), 'kept')
  t.equal(statSync(join(Source, 'kept')).uid, statSync(Source).uid)

  const first = await instanceOf('shop')
  const cli = createCommandLine(waiter.url)
  t.teardown(() => cli.remove())
  t.match((await cli.runHere(['ssh', 'shop'])).stderr, `docker exec -it ${first['container/name']} sh`)
  await call('shop', '/die')
  const second = await eventually(async () => {
    const instance = await instanceOf('shop')
    return instance?.['healthy?'] && instance.id !== first.id ? instance : undefined
  }, 'a replacement')
  t.not(second.host, first.host, 'the address of the dead container rests')
  // On Podman, a kill for memory anywhere on the machine, such as one in another test, changes the reason.
  const reason = engine.kind === 'podman' ? /^Exited with code 137$|allocated memory/ : /^Exited with code 137$/
  t.match((await appOf('shop')).instances['failed-instances'][0].message, reason)
  t.equal((await call('shop', '/read?/waiter/data/kept')).text, 'kept')
  await remove('shop')
  await untilContainers(0)
  t.strictSame((await engine.api('GET', '/volumes')).Volumes ?? [], [], "the image's volumes are removed")
})

t.test('a cmd for an image without a shell says so', async t => {
  await write('no-shell', { cmd: 'perl /server.pl' })
  t.match((await call('no-shell')).text, /The image has no \/bin\/sh, which cmd needs/)
  await remove('no-shell')
  await untilContainers(0)
})

t.test('a container survives kill -9 of Waiter with its output, and a stray one is removed', async t => {
  await engine.api('POST', '/networks/prune')
  await write('kept', {})
  t.equal((await call('kept', '/log?before')).status, 200, 'the network is created again after a prune')
  const { id, host, port, 'log-directory': directory } = await instanceOf('kept')
  const output = () => readFileSync(join(directory, 'stdout'), 'utf8')
  await eventually(() => output().includes('before') || undefined, 'the first line')
  const [own] = await engine.containers()
  const ownerId = own?.Labels['waiter.owner']
  const create = (name: string) =>
    engine.api('POST', `/containers/create?name=${name}`, { Image: own?.ImageID, Labels: { 'waiter.owner': ownerId } })
  await waiter.kill9()
  await fetch(`http://${host}:${port}/log?between`)
  await create(`waiter-${ownerId}-stray`)
  const foreign = await create('foreign')
  waiter = await start(dataDirectory)
  await call('kept', '/log?after')
  t.equal((await instanceOf('kept')).id, id)
  await eventually(() => output().includes('after') || undefined, 'the last line')
  t.equal(output(), 'listening on 8080\nbefore\nbetween\nafter\n')
  await untilContainers(2)
  t.strictSame((await engine.containers()).map(({ Id }) => Id).sort(), [own?.Id, foreign.Id].sort())
  await engine.api('DELETE', '/containers/foreign')
})

t.test('an outage of the engine is shown, running containers serve, and a start waits for its end', async t => {
  await write('late', { name: 'late' })
  await engine.kill()
  const findOutage = async () =>
    (await waiter.api('/cluster/platforms')).platforms.find((one: Record<string, unknown>) => !one['reachable?'])
  t.match(await eventually(findOutage, 'the outage'), {
    kind: 'containers',
    reason: /Cannot reach the container engine/,
  })
  t.match((await waiter.api('/status')).warnings.join(), /Platform containers@\S+ has been unreachable/)
  t.equal((await call('kept')).status, 200)
  const waiting = call('late')
  await eventually(
    async () => /container engine/.test((await appOf('late').catch(() => ({})))['start-trouble']) || undefined,
    'the reason',
  )
  await engine.start()
  t.equal((await waiting).status, 200)
  await eventually(async () => ((await findOutage()) ? undefined : true), 'the end of the outage')
  await eventually(async () => (await call('kept')).status === 200 || undefined, 'the first service')
  await untilContainers(2)
})

t.test('a stop of Waiter leaves no container and no network', async t => {
  await waiter.interrupt()
  t.strictSame(await engine.containers(), [])
  t.strictSame(
    (await engine.api('GET', '/networks')).filter(({ Name }: { Name: string }) => Name.startsWith('waiter-')),
    [],
  )
})

// Containers in a cluster of two hosts. The leader's host has no engine, and the other one publishes ports.

import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { type Description, postToken, serviceIdOf } from '../support/services.ts'
import { addHost, engine, IMAGES } from './fixture.ts'

const dataDirectory = join(tmpdir(), 'host-a')
const [a, other] = await Promise.all([
  startWaiter({
    dataDirectory,
    args: ['--advertise', engine.address, '--name', 'a'],
    config: { 'scheduler-config': { containers: {}, hosts: { 'move-timeout-ms': 0 } } },
  }),
  addHost('b'),
])
const joining = ['--join', a.nodes[0]?.grpc ?? '', '--secret-file', join(dataDirectory, 'cluster-secret')]
const b = await startWaiter({
  wrapper: other.wrapper,
  args: ['--advertise', other.address, '--name', 'b', '--containers', other.socket, ...joining],
  config: { 'scheduler-config': { hosts: { 'move-timeout-ms': 0 } } },
})
t.teardown(() => Promise.all([b.stop(), a.stop()]))
await eventually(async () => (await a.api('/cluster/platforms')).platforms.length === 2 || undefined, "b's engine")

const write = (token: string, more: Description) =>
  postToken(a, token, { image: IMAGES.web, cpus: 0.1, mem: 64, version: '1', 'run-as-user': 'root', ...more })
const call = (token: string, path = '/') => a.request({ path, headers: { 'x-waiter-token': token } })

t.test('an image runs on the host that has an engine, with its secrets, at the advertised address only', async t => {
  await write('shop', { env: { START_MS: '300' }, 'single-instance': true, 'min-instances': 1 })
  const body = JSON.stringify({ set: [{ name: 'KEY', value: 'hidden' }] })
  const headers = { 'content-type': 'application/json' }
  t.equal((await a.request({ method: 'POST', path: '/token-secrets?token=shop', headers, body })).status, 200)
  t.match((await call('shop', '/env')).text, /^KEY=hidden$/m)
  const { instances } = await a.api(`/apps/${await serviceIdOf(a, { 'x-waiter-token': 'shop' })}`)
  const [{ host, port }] = instances['active-instances']
  const [listed] = await other.containers()
  const { HostConfig } = await other.api('GET', `/containers/${listed?.Id}/json`)
  t.strictSame(HostConfig.PortBindings, { '8080/tcp': [{ HostIp: other.address, HostPort: String(port) }] })
  t.equal(host, other.address)
  t.strictSame(await engine.containers(), [])
})

t.test("a wrong port is named as the container knows it, although the engine's proxy accepts connections", async t => {
  await write('wrong', {
    env: { FIXED_PORT: '3000' },
    'grace-period-secs': 4,
    'health-check-max-consecutive-failures': 1,
  })
  const { text } = await call('wrong')
  t.match(text, /The container listens on port 3000, not on \$PORT0 \(8080\)/)
  t.match(text, /Set env\.PORT to 3000/)
})

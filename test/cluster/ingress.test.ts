// The chart's Ingress behind a real controller. The test restarts the pods of the installation.
import { once } from 'node:events'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { credentials, Metadata, makeGenericClientConstructor, status } from '@grpc/grpc-js'
import { OBJECT_API_VERSION, OBJECT_KIND } from '@waiter/services'
import { eventually } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { WebSocket } from 'ws'
import { echoService } from '../support/grpc-echo.ts'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { createLayer } from '../support/namespaces/layers.ts'
import { apply, findWaiter, IMAGES, kubectl, pushImage } from './fixture.ts'
import { type Answer, changeValues, type Ingress, LACKS_TRAEFIK, openIngress } from './ingress.ts'
import { listPods, listWaiterPods } from './installation.ts'
import { CONTROL_PLANE_HOST, NETWORKS, REGISTRY } from './layout.ts'
import { BACKEND, Traffic } from './traffic.ts'

const LONG = { skip: SKIPS_LONG_TESTS || LACKS_TRAEFIK, timeout: 900_000 }
const WAIT = { everyMs: 500, timeoutMs: 90_000 }
const CALL_PAUSE_MS = 200
const IMAGE = `${REGISTRY}/websockets:1`
const OBJECTS = ['--namespace=team', 'waitertokens', '--selector=test=ingress']
/** More than the buffers on the way can hold, so the client is still sending while the service starts. */
const UPLOAD_BYTES = 32 * 2 ** 20

const MIRROR = `const server = http.createServer((request, response) => {
  let bytes = 0
  request.on('data', chunk => { bytes += chunk.length })
  request.on('end', () => response.end(JSON.stringify({ ...request.headers, bytes })))
}).listen(8080)
new (require('/ws').Server)({ server }).on('connection', socket => socket.on('message', data => socket.send(data)))`
const GRPC_ECHO = `http2.createServer((request, response) => {
  response.addTrailers({ 'grpc-status': 0 })
  request.pipe(response.writeHead(200, { 'content-type': 'application/grpc' }))
}).listen(8080)`

t.setTimeout(LONG.timeout)
t.test("Traefik serves the chart's Ingress", LONG, async t => {
  await using ingress = await openIngress()
  t.teardown(() => kubectl(['delete', ...OBJECTS]))
  await createObjects()
  const mirror = `https://${hostOf('mirror')}/`
  const { key } = await findWaiter()

  await t.test('HTTPS reaches the API and a service, which learns the address of the client', LONG, async t => {
    const headers = { authorization: `Bearer ${key}` }
    t.has(await ingress.ask('https://waiter.example.com/token?token=mirror.team', { headers }), { status: 200 })
    t.has(readJson(await ingress.ask(mirror, { headers: { 'x-forwarded-for': '192.0.2.1' } })), {
      'x-forwarded-proto': 'https',
      'x-forwarded-host': `${hostOf('mirror')}:${ingress.tls.port}`,
      'x-forwarded-for': `${NETWORKS.ipv4.host(CONTROL_PLANE_HOST)}, ${ingress.address}`,
    })
  })

  await t.test('an internal service stays closed', LONG, async t => {
    const refusal = { status: 404, text: /This service is internal/ }
    t.match(await ingress.ask(mirror, { headers: { 'x-waiter-token': 'vault.team' } }), refusal)
    t.has(await ingress.ask(mirror, { servername: hostOf('mirror'), headers: { host: 'vault.team' } }), { status: 404 })
    const call = connectGrpc(t, ingress).call('open', { 'x-waiter-token': 'vault.team' })
    await t.rejects(call, { code: status.NOT_FOUND, details: refusal.text }, 'also for gRPC')
    t.strictSame(await listPods('--namespace=team', '--selector=waiter/object=vault'), [], 'nothing has started')
    const inside = await eventually(() => fetch('http://vault.team.svc.cluster.local/'), 'the DNS name', WAIT)
    t.equal(inside.status, 200, 'it answers inside the cluster')
  })

  await t.test('a WebSocket and gRPC work, and stay open during a cold start of 70 s', LONG, async t => {
    const echoes = [await openWebSocket(t, ingress), openGrpcStream(t, ingress)]
    for (const echo of echoes) t.equal(await echo('before'), 'before')
    const slow = `https://${hostOf('slow')}/`
    const answers = [ingress.ask(slow), ingress.ask(slow, { method: 'POST' }, 'x'.repeat(UPLOAD_BYTES))]
    t.has((await Promise.all(answers)).map(readJson), [{ bytes: 0 }, { bytes: UPLOAD_BYTES }])
    for (const echo of echoes) t.equal(await echo('after'), 'after')
  })

  await t.test('helm upgrade fails no request', LONG, async t => {
    const traffic = new Traffic({ key, routersUrl: `https://${hostOf('orders')}` }, 'orders.team', ingress.tls)
    t.teardown(() => traffic.stop())
    await eventually(() => traffic.answered > 0 || undefined, 'the first response', WAIT)
    const [grpc, calls] = [connectGrpc(t, ingress), [] as Promise<string>[]]
    using calling = setInterval(() => calls.push(grpc.call('echo').catch(String)), CALL_PAUSE_MS)
    await pushImage(`${IMAGES.waiter}-ingress`, { from: IMAGES.waiter })
    await changeValues({ image: { tag: 'dev-ingress' } })
    clearInterval(calling)
    await traffic.stop()
    t.strictSame([...new Set((await listWaiterPods()).map(({ image }) => image.split(':').at(-1)))], ['dev-ingress'])
    t.strictSame(traffic.takeFailures(), [])
    t.strictSame([...new Set(await Promise.all(calls))], ['echo'])
    t.comment(`${traffic.answered} POSTs and ${calls.length} gRPC calls were answered`)
  })
})

function hostOf(name: string): string {
  return `${name}.apps.example.com`
}

function readJson({ status, text }: Answer): unknown {
  return status === 200 ? JSON.parse(text) : { status, text }
}

async function createObjects(): Promise<void> {
  const layer = await createLayer(root => cpSync('node_modules/ws', join(root, 'ws'), { recursive: true }))
  await pushImage(IMAGE, { from: IMAGES.shell, layers: [layer] })
  const cmd = 'exec node -e "$SERVER"'
  const describe = (name: string, SERVER: string, more = {}) => ({
    apiVersion: OBJECT_API_VERSION,
    kind: OBJECT_KIND,
    metadata: { name, namespace: 'team', labels: { test: 'ingress' } },
    spec: { image: IMAGE, cmd, env: { SERVER }, authentication: 'disabled', hosts: [hostOf(name)], ...more },
  })
  await apply(
    describe('mirror', MIRROR),
    describe('vault', MIRROR, { internal: true, hosts: undefined }),
    describe('slow', MIRROR, { cmd: `sleep 70; ${cmd}`, 'grace-period-secs': 120 }),
    describe('grpc', GRPC_ECHO, { 'backend-proto': 'h2c' }),
    describe('orders', BACKEND),
  )
  await kubectl(['wait', ...OBJECTS, '--for=condition=Ready', '--timeout=90s'])
}

/** Sends a word on an open connection, and returns the answer or the reason why the connection has ended. */
type Echo = (word: string) => Promise<string>

async function openWebSocket(test: Test, { tls }: Ingress): Promise<Echo> {
  const socket = new WebSocket(`wss://${hostOf('mirror')}:${tls.port}/`, tls)
  test.teardown(() => socket.terminate())
  await once(socket, 'open')
  const closed = once(socket, 'close').catch(error => [error])
  return async word => {
    socket.send(word)
    return String((await Promise.race([once(socket, 'message'), closed]))[0])
  }
}

function connectGrpc(test: Test, { address, tls }: Ingress) {
  const Client = makeGenericClientConstructor(echoService, 'Echo')
  const names = { 'grpc.ssl_target_name_override': hostOf('grpc'), 'grpc.default_authority': hostOf('grpc') }
  const options = { ...names, 'grpc.enable_http_proxy': 0 }
  const client = new Client(`${address}:${tls.port}`, credentials.createSsl(Buffer.from(tls.ca)), options)
  test.teardown(() => client.close())
  const call = async (word: string, headers = {}): Promise<string> =>
    String(await promisify(client['unary']!).call(client, Buffer.from(word), Metadata.fromHttp2Headers(headers)))
  return { client, call }
}

function openGrpcStream(test: Test, ingress: Ingress): Echo {
  const stream = connectGrpc(test, ingress).client['both']!()
  const failed = once(stream, 'error')
  test.teardown(() => stream.cancel())
  return async word => {
    stream.write(Buffer.from(word))
    return String((await Promise.race([once(stream, 'data'), failed]))[0])
  }
}

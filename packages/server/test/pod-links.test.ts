import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { silentLogger } from '@waiter/base'
import { POD_RELAY_TEXT } from '@waiter/drivers/pod-relay'
import { createProxyServer } from '@waiter/proxy'
import { createLinkGreeting } from '@waiter/router'
import { freePort } from '@waiter/testkit'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { renderLinkKeys } from '../../drivers/src/kubernetes/spec/link-fields.ts'
import { createPodSpec } from '../../drivers/src/kubernetes/spec/pod-spec.ts'
import { relay } from '../../drivers/src/links/relay.ts'
import { signLinks } from '../src/control/link-step.ts'
import { createLinkKeyFor } from '../src/service-password.ts'

const SECRET = 'the secret of the cluster'
const example = createExampleDefinition('s-front', 'serve', { image: 'front' })
const env = { WAITER_CONFIG_TOKEN: 'front', WAITER_PRIVATE_OWNER: 'alice' }
const definition = { ...example, core: { ...example.core, env, links: { API: 'api' } } }
const CLAIM = { caller: 'front', owner: 'alice', serviceId: 's-front', target: 'api' }
const PROVED = `200 ${JSON.stringify(CLAIM)}`

async function call(port: number): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${port}`)
  return `${response.status} ${await response.text()}`
}

/** Starts a router that answers with what its client has proved. Without secrets it knows no links, as one of 0.6.0. */
async function startRouter(test: typeof t, secrets?: readonly string[]): Promise<string> {
  const keysFor = (claim: string) => secrets!.map(secret => createLinkKeyFor(secret)(claim))
  const none = { names: [], prefixes: [] }
  let url: string | undefined
  const router = createProxyServer({
    headerPolicy: { dropRequest: none, dropResponse: none },
    greet: secrets && createLinkGreeting({ keysFor, ownUrl: () => url, insidePort: () => undefined }),
    onExchange: exchange =>
      exchange.respond({ status: 200, headers: [], body: JSON.stringify(exchange.proof ?? null) }),
    log: silentLogger,
  })
  test.teardown(() => router.close(0))
  url = `http://127.0.0.1:${(await router.listen({ host: '127.0.0.1', port: 0 })).port}`
  return url
}

t.test("a pod's sidecar listens when its hook ends, and proves its link", async t => {
  const links = {
    router: await startRouter(t, ['a newer secret', SECRET]),
    image: 'node',
    program: POD_RELAY_TEXT,
    sign: () => signLinks(definition, SECRET),
  }
  const options = { links, defaultImage: undefined, requiresNonRoot: false, environmentFor: () => ({}) }
  const spec = JSON.stringify(createPodSpec(definition, options, { ownerName: 'front' }))
  const [[file, key]] = Object.entries(renderLinkKeys(definition, links)!) as [[string, string]]
  t.notOk(spec.includes(key), 'the spec lacks the key')
  const { containers, initContainers } = JSON.parse(spec)
  const keys = t.testdir({ [file]: 'a key of a former secret' })
  const [{ command, env, lifecycle, restartPolicy }] = initContainers
  t.equal(restartPolicy, 'Always')
  t.strictSame(containers[0].env, [{ name: 'API', value: 'http://127.0.0.1:19900' }])

  // The kubelet turns `$$` into `$`. A pod has its ports to itself, and this test does not.
  const port = await freePort()
  const expand = (text: string): string => text.replaceAll('$$', '$').replace(/\b19900\b/, String(port))
  const sidecar = spawn(process.execPath, command.slice(1).map(expand), {
    env: { [env[0].name]: expand(env[0].value).replace('/waiter-links', keys) },
    stdio: 'ignore',
  })
  t.teardown(() => void sidecar.kill())
  await promisify(execFile)(process.execPath, lifecycle.postStart.exec.command.slice(1).map(expand))
  t.match(await call(port), /^403 No router knows the key/)
  writeFileSync(join(keys, file), key)
  t.equal(await call(port), PROVED, 'it follows a change of its Secret')
})

t.test('no container of a template gets the keys', async t => {
  const links = { router: '', image: 'node', program: '', sign: () => [] }
  const options = { links, defaultImage: undefined, requiresNonRoot: false, environmentFor: () => ({}) }
  const containers = [{ name: 'side', volumeMounts: [{ name: 'waiter-links', mountPath: '/keys' }] }]
  const effective = { ...definition.effective, 'pod-template': { spec: { containers } } }
  t.throws(
    () => createPodSpec({ ...definition, effective }, options, { ownerName: 'front' }),
    /holds the keys of links/,
  )
})

async function listen(test: typeof t, onConnection: (socket: Socket) => unknown): Promise<number> {
  const server = createServer({ allowHalfOpen: true }, socket => void onConnection(socket.on('error', () => undefined)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  test.teardown(() => void server.close())
  return (server.address() as AddressInfo).port
}

async function callThrough(test: typeof t, routers: readonly string[]): Promise<string> {
  const [link] = signLinks(definition, SECRET)
  return await call(await listen(test, client => relay(client, link!, { list: () => routers })))
}

t.test('a relay passes over a router that has gone, and one that knows no links', async t => {
  const routers = [`http://127.0.0.1:${await freePort()}`, await startRouter(t), await startRouter(t, [SECRET])]
  t.equal(await callThrough(t, routers), PROVED)
})

t.test("another program on a router's port gets no call, even if it asks a real router", async t => {
  const router = await startRouter(t, [SECRET])
  let seen = ''
  const record = (socket: Socket) => socket.on('data', bytes => (seen += bytes)).on('end', () => socket.destroy())
  const ports = [
    await listen(t, socket => record(socket).on('data', () => socket.write('\0anything\n'))),
    await listen(t, socket => {
      const real = connect(Number(new URL(router).port), '127.0.0.1').on('error', () => undefined)
      record(socket).pipe(real).pipe(socket)
    }),
  ]
  t.equal(await callThrough(t, [...ports.map(port => `http://127.0.0.1:${port}`), router]), PROVED)
  t.equal(seen.match(/waiter-link/g)?.length, 2)
  t.notMatch(seen, 'HTTP/1.1')
})

t.test('a damaged request that begins with a zero byte gets 400', async t => {
  const port = Number(new URL(await startRouter(t, [SECRET])).port)
  for (const bytes of ['\0GET / HTTP/1.1\r\n\r\n', '\0'.repeat(5_000)])
    t.match(await text(connect(port, '127.0.0.1').end(bytes)), /^HTTP\/1.1 400 /)
})

import { execFile, spawn } from 'node:child_process'
import { promisify } from 'node:util'
import { silentLogger } from '@waiter/base'
import { POD_RELAY_TEXT } from '@waiter/drivers/pod-relay'
import { createProxyServer } from '@waiter/proxy'
import { createLinkGreeting } from '@waiter/router'
import { once } from 'node:events'
import { freePort } from '@waiter/testkit'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { createPodSpec } from '../../drivers/src/kubernetes/spec/pod-spec.ts'
import { relay } from '../../drivers/src/links/relay.ts'
import { createServer, type AddressInfo } from 'node:net'
import { signLinks } from '../src/control/link-step.ts'
import { createLinkKeyFor } from '../src/service-password.ts'

const SECRET = 'the secret of the cluster'
const example = createExampleDefinition('s-front', 'serve', { image: 'front' })
const env = { WAITER_CONFIG_TOKEN: 'front', WAITER_PRIVATE_OWNER: 'alice' }
const definition = { ...example, core: { ...example.core, env, links: { API: 'api' } } }
const CLAIM = { caller: 'front', owner: 'alice', serviceId: 's-front', target: 'api' }

/** Starts a router that answers with what its client has proved. Without secrets it knows no links, as one of 0.6.0. */
async function startRouter(test: typeof t, secrets?: readonly string[]): Promise<string> {
  const keysFor = (claim: string) => secrets!.map(secret => createLinkKeyFor(secret)(claim))
  const none = { names: [], prefixes: [] }
  const router = createProxyServer({
    headerPolicy: { dropRequest: none, dropResponse: none },
    greet: secrets && createLinkGreeting({ keysFor, insidePort: () => undefined }),
    onExchange: exchange =>
      exchange.respond({ status: 200, headers: [], body: JSON.stringify(exchange.proof ?? null) }),
    log: silentLogger,
  })
  test.teardown(() => router.close(0))
  return `http://127.0.0.1:${(await router.listen({ host: '127.0.0.1', port: 0 })).port}`
}

t.test("a pod's sidecar listens when its hook ends, and proves its link", async t => {
  const links = {
    router: await startRouter(t, ['a newer secret', SECRET]),
    image: 'node',
    program: POD_RELAY_TEXT,
    sign: () => signLinks(definition, SECRET),
  }
  const options = { links, defaultImage: undefined, requiresNonRoot: false, environmentFor: () => ({}) }
  const { containers, initContainers } = JSON.parse(JSON.stringify(createPodSpec(definition, options)))
  const [{ command, env, lifecycle, restartPolicy }] = initContainers
  t.equal(restartPolicy, 'Always')
  t.strictSame(containers[0].env, [{ name: 'API', value: 'http://127.0.0.1:19900' }])

  // The kubelet turns `$$` into `$`. A pod has its ports to itself, and this test does not.
  const port = await freePort()
  const expand = (text: string): string => text.replaceAll('$$', '$').replace(/\b19900\b/, String(port))
  const sidecar = spawn(process.execPath, command.slice(1).map(expand), {
    env: { [env[0].name]: expand(env[0].value) },
    stdio: 'ignore',
  })
  t.teardown(() => void sidecar.kill())
  await promisify(execFile)(process.execPath, lifecycle.postStart.exec.command.slice(1).map(expand))
  t.strictSame(await (await fetch(`http://127.0.0.1:${port}`)).json(), CLAIM)
})

t.test('a relay passes over a router that has gone, and one that knows no links', async t => {
  const routers = [`http://127.0.0.1:${await freePort()}`, await startRouter(t), await startRouter(t, [SECRET])]
  const [link] = signLinks(definition, SECRET)
  const server = createServer(
    { allowHalfOpen: true },
    client =>
      void relay(
        client.on('error', () => undefined),
        link!,
        { list: () => routers },
      ),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  t.strictSame(await (await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)).json(), CLAIM)
})

// Runs only inside the test cluster; ../kubernetes.md has the method.
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { request } from '@waiter/testkit'
import { quote } from '../../../packages/testkit/src/backend-command.ts'
import { get, kubectl, pushImage } from '../../../test/cluster/fixture.ts'
import { pushNodeImage } from '../../../test/cluster/images/language-images.ts'
import { CONTROL_PLANE_HOST, NETWORKS, REGISTRY } from '../../../test/cluster/layout.ts'
import { run } from '../../../test/support/namespaces/commands.ts'
import { createLayer } from '../../../test/support/namespaces/layers.ts'
import { hostOfObject, type Installation, installAll } from '../../load/own-installation.ts'
import { pullOnAllNodes } from '../../no-tuning/cluster-platform.ts'
import { type Contestant, releasesOf } from './contestants.ts'
import type { Stage, Waiters } from './stage.ts'

const IMAGE = `${REGISTRY}/traffic:1`
/** The nodes route unknown networks to the control plane, on which the generator runs. */
const CLIENT_NETWORK = '10.201'
const CALL_MS_MAX = 30_000
/** Without a handler, the first process of a container ignores SIGTERM. */
const EXIT_ON_SIGTERM = '--import=data:text/javascript,process.on("SIGTERM",()=>process.exit())'

export async function installWaiters(contestants: readonly Contestant[]): Promise<Waiters> {
  await using stack = new AsyncDisposableStack()
  await run('ip', ['route', 'replace', 'local', `${CLIENT_NETWORK}.0.0/16`, 'dev', 'lo'])
  const [current, released] = (await installAll(['dev', ...releasesOf(contestants)])).map(one =>
    toStage(stack.use(one)),
  )
  const applications = join(import.meta.dirname, 'applications')
  const layer = await createLayer(root => cpSync(applications, join(root, 'applications'), { recursive: true }))
  await pushImage(IMAGE, { from: await pushNodeImage(), layers: [layer] })
  await pullOnAllNodes([IMAGE])
  const installed = stack.move()
  return {
    of: contestant => (contestant === 'alone' ? released : current)!,
    [Symbol.asyncDispose]: () => installed.disposeAsync(),
  }
}

function toStage({ namespace, team, key, routers, createObject }: Installation): Stage {
  const headers = { host: 'localhost', authorization: `Bearer ${key}` }
  return {
    routers,
    generatorHost: NETWORKS.ipv4.host(CONTROL_PLANE_HOST),
    instanceHost: '0.0.0.0',
    clientNetwork: CLIENT_NETWORK,
    server: ['node', EXIT_ON_SIGTERM, '/applications/server.mjs'],
    hostOf: hostOfObject,
    async create(name, command, settings) {
      // A pod's command runs in `sh`, which cannot open the connection to the census.
      const program = { image: IMAGE, cmd: `exec bash -c ${quote(command)}` }
      // An object with `min-instances` would start before the load does.
      const asleep = 'min-instances' in settings && { 'always-on': false }
      const object = await createObject(name, { ...program, ...asleep, 'auto-tune': false, ...settings })
      const token = `${name}.${team}`
      const question = { path: '/service-id', headers: { ...headers, 'x-waiter-token': token } }
      const { status, text } = await request({ ...routers[0]!, ...question, signal: AbortSignal.timeout(CALL_MS_MAX) })
      if (status !== 200) throw new Error(`GET /service-id answered ${status}: ${text}`)
      return { ...object, token, id: text }
    },
    ask: (router, path, signal = AbortSignal.timeout(CALL_MS_MAX)) => request({ ...router, path, headers, signal }),
    readLog: () => kubectl(['logs', '-n', namespace, '--selector=app.kubernetes.io/component=control', '--tail=-1']),
    async requireRoom() {
      const { items } = await get('events', '-n', team, '--field-selector=reason=FailedScheduling')
      if (items.some(({ message }: { message: string }) => /Insufficient|Too many pods/.test(message)))
        throw new Error('The nodes had no room for a further pod. Run fewer cases at once, with --parallel.')
    },
  }
}

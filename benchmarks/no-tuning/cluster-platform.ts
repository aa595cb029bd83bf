// Runs only inside the test cluster; kubernetes.md has the method.
import { randomBytes } from 'node:crypto'
import { eventually } from '@waiter/testkit'
import { quote } from '../../packages/testkit/src/backend-command.ts'
import { KubernetesClient } from '../../packages/testkit/src/kubernetes/index.ts'
import { apply, createNamespace, findWaiter, get, kubectl } from '../../test/cluster/fixture.ts'
import { pushNodeImage } from '../../test/cluster/images/language-images.ts'
import { CONTROL_PLANE_HOST, KUBECONFIG, NETWORKS, NODES } from '../../test/cluster/layout.ts'
import { Pods } from '../knative/pods.ts'
import { runCommands } from './deploy.ts'
import { pushFlaskImage } from './flask-image.ts'
import type { Address } from './listen.ts'
import type { Platform, Server } from './platform.ts'
import { toLives } from './pod-lives.ts'

/** With the 0.5 of `waiter deploy`, the nodes have room for only six pods, which would hide a policy that wants too many. */
const POD_CPUS = 0.1
const CALL_MS_MAX = 10_000
const RECOVERY = { everyMs: 1_000, timeoutMs: 120_000 }

/** Gives each run a new token of the installed Waiter, whose instances are pods. */
export async function connectCluster(servers: ReadonlySet<Server>): Promise<Platform & Disposable> {
  const { url, key } = await findWaiter()
  const images = new Map<Server, string>()
  for (const server of servers) images.set(server, await (server === 'node' ? pushNodeImage() : pushFlaskImage()))
  await pullOnAllNodes([...images.values()])
  const client = new KubernetesClient(KUBECONFIG)
  const pods = new Pods(client)
  return {
    generatorHost: NETWORKS.ipv4.host(CONTROL_PLANE_HOST),
    async open({ server, census, stopwatch }) {
      const token = `notuning${randomBytes(3).toString('hex')}`
      const since = new Date().toISOString()
      return {
        ...{ url, key, token, routers: await findRouters(), instanceHost: '0.0.0.0', nodePath: 'node' },
        describe: command => ({
          // A pod's command runs in `sh`, which cannot open the connection to the census.
          cmd: `exec bash -c ${quote(command)}`,
          // The names of the pods begin with this.
          name: token,
          ...{ image: images.get(server)!, cpus: POD_CPUS, authentication: 'disabled', 'permitted-user': '*' },
        }),
        listLives: () => toLives(pods.livesOf(token), census.lives, stopwatch.at),
        readTerm: () => eventually(() => readTerm(url, key), 'the Raft term', RECOVERY),
        readLog: () => readControlLogs(since),
        async [Symbol.asyncDispose]() {
          await killService({ url, key }, token)
          await runCommands({ url, key }, [['delete', token]])
          await pods.clear(token)
        },
      }
    },
    [Symbol.dispose]() {
      pods.stop()
      client[Symbol.dispose]()
    },
  }
}

/** An overloaded cluster can be without a leader for a while, and an error here would lose the run's figures. */
async function killService(waiter: { readonly url: string; readonly key: string }, token: string): Promise<void> {
  const attempt = async (): Promise<true> => {
    await runCommands(waiter, [['kill', token, '--force']]).catch(error => {
      // An attempt that has reported a failure may have stopped the service nevertheless.
      if (String(error).includes('nothing runs for token')) return
      console.error(String(error))
      throw error
    })
    return true
  }
  await eventually(attempt, `the end of ${token}`, RECOVERY)
}

/** Otherwise the first contestant would wait for the download of its image. */
export async function pullOnAllNodes(images: readonly string[]): Promise<void> {
  await using namespace = await createNamespace('pull')
  const containers = images.map((image, index) => ({ name: `image-${index}`, image, command: ['true'] }))
  await apply(
    ...NODES.map(nodeName => ({
      ...{ apiVersion: 'v1', kind: 'Pod', metadata: { name: nodeName, namespace: namespace.name } },
      spec: { nodeName, containers, restartPolicy: 'Never' },
    })),
  )
  const hasEnded = ['--for=jsonpath={.status.phase}=Succeeded', '--timeout=120s']
  await kubectl(['wait', `--namespace=${namespace.name}`, ...hasEnded, 'pods', '--all'])
}

/** Lists the pods behind the Service `waiter`. */
export async function findRouters(namespace = 'waiter'): Promise<Address[]> {
  const { items } = await get('-n', namespace, '--selector=kubernetes.io/service-name=waiter', 'endpointslices')
  const { endpoints, ports } = items.find((slice: { addressType: string }) => slice.addressType === 'IPv4')
  return endpoints.map(({ addresses }: { addresses: string[] }) => ({ host: addresses[0], port: ports[0].port }))
}

async function readTerm(url: string, key: string): Promise<number | undefined> {
  const headers = { authorization: `Bearer ${key}` }
  const response = await fetch(`${url}/cluster/members`, { headers, signal: AbortSignal.timeout(CALL_MS_MAX) })
  return ((await response.json()) as { term?: number }).term
}

function readControlLogs(since: string): Promise<string> {
  const selector = '--selector=app.kubernetes.io/component=control'
  return kubectl(['logs', '--namespace=waiter', selector, '--tail=-1', `--since-time=${since}`])
}

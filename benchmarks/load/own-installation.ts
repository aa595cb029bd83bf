// Runs only inside the test cluster.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { OBJECT_API_VERSION } from '@waiter/services'
import { eventually } from '@waiter/testkit'
import { parse } from 'yaml'
import { KubernetesClient } from '../../packages/testkit/src/kubernetes/index.ts'
import { createNamespace, findWaiter, get, helm, kubectl } from '../../test/cluster/fixture.ts'
import { pushReleasedImage, pushWaiterImage, sourceOf } from '../../test/cluster/images/waiter-image.ts'
import { KUBECONFIG } from '../../test/cluster/layout.ts'
import { type Release, ROOT } from '../../test/support/released.ts'
import { findRouters } from '../no-tuning/cluster-platform.ts'
import type { Address } from '../no-tuning/listen.ts'

const WAIT = { everyMs: 500, timeoutMs: 120_000 }
const GUIDE = readFileSync(join(ROOT, 'docs/guides/kubernetes-objects.md'), 'utf8')
const EXAMPLE = parse(/^```yaml\n(.*?)^```/ms.exec(GUIDE)![1]!)
/** With the default of 0.1, the nodes would have room for only 25 pods beside two installations. */
const POD_CPUS = 0.02

/** A Waiter with a namespace for its objects. Disposing of it removes Waiter's pods. */
export interface Installation extends AsyncDisposable {
  readonly namespace: string
  readonly team: string
  readonly key: string
  readonly routers: readonly Address[]
  /** Creates the guide's example object with these changes, and waits until it is ready. Disposing deletes it. */
  createObject(name: string, changes: object): Promise<AsyncDisposable>
}

export function hostOfObject(name: string): string {
  return `${name}.example.com`
}

/** Installs the charts and images of these releases side by side, each with the values of its own tests. `dev` is this checkout. */
export async function installAll(releases: readonly (Release | 'dev')[], values = {}): Promise<Installation[]> {
  await kubectl(['apply', '--server-side', '--force-conflicts', '-f', join(ROOT, 'deploy/helm/waiter/crds')])
  return await Promise.all(releases.map(release => install(release, values)))
}

async function install(tag: Release | 'dev', values: object): Promise<Installation> {
  await (tag === 'dev' ? pushWaiterImage() : pushReleasedImage(tag))
  const { name: team } = await createNamespace('team')
  const namespace = `waiter-${team}`
  for (const { name } of EXAMPLE.spec.secrets) await kubectl(['create', 'secret', 'generic', name, '-n', team])
  const command =
    'install waiter deploy/helm/waiter --create-namespace --skip-crds --wait -f test/cluster/values.yaml -f -'
  await helm([...command.split(' '), '-n', namespace], {
    cwd: tag === 'dev' ? ROOT : sourceOf(tag),
    input: JSON.stringify({ image: { tag }, objectNamespaces: [team], ...values }),
  })
  // Helm does not wait for the routers that the HorizontalPodAutoscaler adds.
  const { minReplicas } = (await get('-n', namespace, 'hpa/waiter-router')).spec
  const areReady = `--for=jsonpath={.status.availableReplicas}=${minReplicas}`
  await kubectl(['wait', '-n', namespace, 'deployment/waiter-router', areReady, '--timeout=120s'])
  const client = new KubernetesClient(KUBECONFIG)
  return {
    ...{ namespace, team, key: (await findWaiter(namespace)).key, routers: await findRouters(namespace) },
    createObject: (name, changes) => createObject(client, { name, namespace: team }, changes),
    async [Symbol.asyncDispose]() {
      client[Symbol.dispose]()
      await kubectl(['delete', '-n', namespace, 'statefulsets,deployments,pods', '--all', '--now'])
    },
  }
}

/** Starts of `kubectl` would take CPU time from a running measurement. */
async function createObject(
  client: KubernetesClient,
  metadata: { name: string; namespace: string },
  changes: object,
): Promise<AsyncDisposable> {
  const call = async (method: string, path: string, object?: object) => {
    const objects = `/apis/${OBJECT_API_VERSION}/namespaces/${metadata.namespace}/waitertokens`
    const { status, body } = await client.call(method, objects + path, object)
    if (status >= 300) throw new Error(`${method} of ${metadata.name} answered ${status}: ${JSON.stringify(body)}`)
    return body as { status?: { conditions?: { status: string; message: string }[] } }
  }
  const spec = { ...EXAMPLE.spec, hosts: [hostOfObject(metadata.name)], cpus: POD_CPUS, ...changes }
  await call('POST', '', { ...EXAMPLE, metadata, spec })
  const requireReady = async (): Promise<true> => {
    const [ready] = (await call('GET', `/${metadata.name}`)).status?.conditions ?? []
    if (ready?.status !== 'True') throw new Error(ready?.message)
    return true
  }
  await eventually(requireReady, `the object ${metadata.name} to be ready`, WAIT)
  return { [Symbol.asyncDispose]: async () => void (await call('DELETE', `/${metadata.name}`)) }
}

import { eventually } from '../../packages/testkit/src/index.ts'
import type { KubernetesClient } from '../../packages/testkit/src/kubernetes/index.ts'
import { BACKEND, environmentOf, type Service, type Settings, type System } from './system.ts'
import type { Target } from './traffic.ts'

export const SIDECAR = { name: 'queue-proxy', port: 8012 } as const
/** Without a limit, Knative's autoscaler aims at 70 % of this many requests for each pod. */
const DEFAULT_TARGET = 100
const CONCURRENCY_LEVEL_MAX = 10_000

export interface KnativeOptions {
  readonly activator: Target
  readonly namespace: string
  /** The benchmark creates this namespace for its Services, and deletes it at the end. */
  readonly servicesNamespace: string
  readonly image: string
}

export async function connectKnative(
  client: KubernetesClient,
  { activator, namespace, servicesNamespace, image }: KnativeOptions,
): Promise<System & AsyncDisposable> {
  const api = `/apis/serving.knative.dev/v1/namespaces/${servicesNamespace}`

  async function call(method: string, path: string, body?: object): Promise<unknown> {
    const answer = await client.call(method, path, body)
    if (answer.status < 300) return answer.body
    throw new Error(`Kubernetes answered ${method} ${path} with ${answer.status}: ${answer.text}`)
  }

  async function create(name: string, settings: Settings): Promise<Service> {
    const spec = { template: templateOf(image, settings) }
    await call('POST', `${api}/services`, {
      apiVersion: 'serving.knative.dev/v1',
      kind: 'Service',
      metadata: { name },
      spec,
    })
    // Without an ingress, the Route never becomes ready, and so neither does the Service. The Configuration does.
    const findRevision = async (): Promise<string | undefined> => {
      const { status } = (await call('GET', `${api}/services/${name}`)) as {
        status?: { latestReadyRevisionName?: string }
      }
      return status?.latestReadyRevisionName
    }
    const revision = await eventually(findRevision, `a ready Revision of ${name}`, {
      everyMs: 1_000,
      timeoutMs: 300_000,
    })
    let removed: Promise<unknown> | undefined
    const remove = async (): Promise<void> => {
      removed ??= call('DELETE', `${api}/services/${name}`)
      await removed
    }
    return { ...activator, host: `${revision}.${servicesNamespace}.svc.cluster.local`, prefix: `${name}-`, remove }
  }

  await call('POST', '/api/v1/namespaces', { metadata: { name: servicesNamespace } })
  return {
    label: 'knative',
    namespace,
    create,
    simulatedAs: ({ limit, maxPods }) => ({
      'scaling-policy': 'kpa',
      'concurrency-level': limit ?? CONCURRENCY_LEVEL_MAX,
      'kpa-target': limit ?? DEFAULT_TARGET,
      ...(maxPods && { 'max-instances': maxPods }),
    }),
    [Symbol.asyncDispose]: async () => void (await call('DELETE', `/api/v1/namespaces/${servicesNamespace}`)),
  }
}

function templateOf(image: string, settings: Settings): object {
  const { limit, maxPods, pod } = settings
  const memory = `${BACKEND.mib}Mi`
  const container = {
    image,
    command: ['/bin/sh', '-c', BACKEND.cmd],
    env: Object.entries(environmentOf(settings)).map(([name, value]) => ({ name, value })),
    resources: { requests: { cpu: `${BACKEND.milliCpus}m`, memory }, limits: { memory } },
  }
  const annotations = {
    ...(pod && { 'autoscaling.knative.dev/min-scale': '1' }),
    ...(maxPods && { 'autoscaling.knative.dev/max-scale': String(maxPods) }),
  }
  return {
    metadata: { annotations },
    spec: { containerConcurrency: limit, containers: [container] },
  }
}

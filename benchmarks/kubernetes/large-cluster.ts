import { readFileSync } from 'node:fs'
import { eventually } from '../../packages/testkit/src/index.ts'
import { type FakeCluster, KubernetesClient } from '../../packages/testkit/src/kubernetes/index.ts'
import { askPod, type Setup, startWaiterOn } from './setup.ts'

export const PODS_PER_SERVICE = 5
const PARAMETERS = { image: 'lingering', 'min-instances': PODS_PER_SERVICE }
const STARTS_AT_ONCE = 10
const WAIT = { timeoutMs: 300_000, everyMs: 250 }
/** So many responses in a row from other pods show that the router has dropped a pod. */
const CONFIRMATIONS = 5
const REQUESTS_PER_CHANGE_MAX = 10_000

export interface LargeClusterResult {
  readonly listingMs: number
  readonly peakMb: number
  readonly changeMs: readonly number[]
}

/** Starts the services that `measureLargeCluster` expects. */
export async function fillCluster({ cluster, waiter }: Setup, services: number): Promise<void> {
  const names = Array.from({ length: services }, (_, index) => `large${index}`).values()
  const work = async (): Promise<void> => {
    for (const name of names) await askPod(waiter, name, PARAMETERS)
  }
  await Promise.all(Array.from({ length: STARTS_AT_ONCE }, work))
  const countHealthy = (): number =>
    cluster
      .pods()
      .filter(({ metadata }) => metadata.name.startsWith('large') && metadata.annotations?.['waiter/healthy']).length
  await eventually(() => countHealthy() === services * PODS_PER_SERVICE || undefined, 'all pods to be healthy', WAIT)
}

/** Starts a Waiter with an empty data directory, so that it knows the services only from its first listing. */
export async function measureLargeCluster(
  cluster: FakeCluster,
  services: number,
  changes: number,
): Promise<LargeClusterResult> {
  let firstCallMs: number | undefined
  cluster.api.onAnswer = () => {
    firstCallMs ??= performance.now()
  }
  await using waiter = await startWaiterOn(cluster)
  const isListed = async (): Promise<true | undefined> => {
    const apps: { 'service-id': string; 'instance-counts': { 'healthy-instances': number } }[] =
      await waiter.api('/apps')
    return (
      apps.filter(app => app['instance-counts']['healthy-instances'] === PODS_PER_SERVICE).length === services ||
      undefined
    )
  }
  await eventually(isListed, 'all instances in /apps', WAIT)
  const listingMs = performance.now() - (firstCallMs ?? Number.NaN)
  const peakMb = readPeakMb(waiter.processes('control')[0]?.pid)
  using admin = new KubernetesClient(cluster.kubeconfigPath)
  const changeMs: number[] = []
  for (let index = 0; index < changes; index++)
    changeMs.push(await measureChange({ cluster, waiter }, admin, `large${index % services}`))
  return { listingMs, peakMb, changeMs }
}

/** Deletes the pod that gets a service's requests. It keeps serving, so only the watch can make the router leave it. */
async function measureChange({ waiter }: Setup, admin: KubernetesClient, name: string): Promise<number> {
  const deleted = await askPod(waiter, name, PARAMETERS)
  const beganMs = performance.now()
  await admin.call('DELETE', `/api/v1/namespaces/default/pods/${deleted}`)
  const othersMs: number[] = []
  for (let sent = 0; sent < REQUESTS_PER_CHANGE_MAX; sent++) {
    if ((await askPod(waiter, name, PARAMETERS)) === deleted) othersMs.length = 0
    else if (othersMs.push(performance.now()) === CONFIRMATIONS) return Math.min(...othersMs) - beganMs
  }
  throw new Error(`the router keeps using the deleted pod ${deleted}`)
}

function readPeakMb(pid: number | undefined): number {
  const kib = /^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]
  return (Number(kib) * 1024) / 1e6
}

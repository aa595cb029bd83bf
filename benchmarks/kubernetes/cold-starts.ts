import { percentileOf } from '../load/percentile.ts'
import { askPod, type Setup } from './setup.ts'

export interface ColdStart {
  /** The whole request, without the time from the new ReplicaSet to the running pod. */
  readonly coldMs: number
  /** The same request once the service runs. */
  readonly warmMs: number
}

const WARM_REQUESTS = 5

export async function measureColdStarts(
  { cluster, waiter }: Setup,
  count: number,
  image: string,
): Promise<ColdStart[]> {
  const starts: ColdStart[] = []
  for (let index = 0; index < count; index++) {
    const name = `cold${index}`
    const findPod = () => cluster.pods().findLast(pod => pod.metadata.name.startsWith(`${name}-`))
    const isCreated = (): boolean => cluster.replicaSets().some(set => set.metadata.name.startsWith(`${name}-`))
    const sentMs = performance.now()
    const [createdMs, runningMs, answeredMs] = await Promise.all([
      cluster.until(() => isCreated() && performance.now(), 'the ReplicaSet'),
      cluster.until(() => findPod()?.status.phase === 'Running' && performance.now(), 'the pod'),
      askPod(waiter, name, { image }).then(() => performance.now()),
    ])
    await cluster.until(() => findPod()?.metadata.annotations?.['waiter/healthy'], 'the start to be complete')
    const warmMs: number[] = []
    while (warmMs.length < WARM_REQUESTS) {
      const beganMs = performance.now()
      await askPod(waiter, name, { image })
      warmMs.push(performance.now() - beganMs)
    }
    starts.push({ coldMs: answeredMs - sentMs - (runningMs - createdMs), warmMs: percentileOf(warmMs, 50) })
  }
  return starts
}

import assert from 'node:assert/strict'
import { createRecorder, eventually, startWaiter } from '@waiter/testkit'
import { KubernetesClient, type WatchEvent } from '@waiter/testkit/kubernetes'
import { describeService, postToken, serviceIdOf } from '../../support/services.ts'
import { backendCommand } from '../backend.ts'
import type { Platform } from '../platform.ts'
import { type ListedObject, serviceIdOf as serviceIdOfObject } from './inventory.ts'
import type { TestNamespace } from './test-namespace.ts'

export interface ColdStart {
  /** From the request to the end of its response. */
  readonly totalMs: number
  /** From the request until a watch reports the ReplicaSet. It includes the API server's write. */
  readonly createMs: number
  /** From the moment a watch reports the running pod to the end of the response. */
  readonly routeMs: number
}

/** Starts `count` new services, one after the other. One more start comes first: it pulls the image and is not counted. */
export async function measureColdStarts(
  namespace: TestNamespace,
  platform: Platform,
  count: number,
): Promise<ColdStart[]> {
  await using waiter = await startWaiter({ config: platform.config })
  using client = new KubernetesClient(namespace.kubeconfig)
  const createdAt = recordTimes(client.watch(`${namespace.replicaSetsPath}?watch=true`), () => true)
  const runningAt = recordTimes(
    client.watch(`${namespace.podsPath}?watch=true`),
    pod => pod.status?.phase === 'Running',
  )
  const starts: ColdStart[] = []
  for (let index = 0; index <= count; index++) {
    const name = `cold${index}`
    const headers = { 'x-waiter-token': name }
    await postToken(waiter, name, describeService(backendCommand(), { name, ...platform.parameters }))
    const id = await serviceIdOf(waiter, headers)
    const sentAtMs = performance.now()
    const { status, text } = await waiter.request({ headers })
    const answeredAtMs = performance.now()
    assert.equal(status, 200, text)
    starts.push({
      totalMs: answeredAtMs - sentAtMs,
      createMs: (await createdAt(id)) - sentAtMs,
      routeMs: answeredAtMs - (await runningAt(id)),
    })
    await waiter.request({ method: 'DELETE', path: `/apps/${id}` })
    const isGone = async () => (await platform.inventory()).instances.length === 0 || undefined
    await eventually(isGone, 'the pod to be gone', { everyMs: 200 })
  }
  return starts.slice(1)
}

/** @returns a function that tells when the first wanted event of a service arrived */
function recordTimes(
  events: AsyncIterable<WatchEvent>,
  isWanted: (object: ListedObject) => boolean,
): (serviceId: string) => Promise<number> {
  const times = createRecorder<{ id: string; atMs: number }>()
  const read = async (): Promise<void> => {
    for await (const event of events) {
      const object = event.object as unknown as ListedObject
      if (isWanted(object)) times.push({ id: serviceIdOfObject(object), atMs: performance.now() })
    }
  }
  // Closing the client breaks the watch. If it breaks earlier, `waitFor` times out.
  read().catch(() => undefined)
  return async serviceId => (await times.waitFor(({ id }) => id === serviceId)).atMs
}

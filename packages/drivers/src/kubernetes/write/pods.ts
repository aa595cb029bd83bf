import type { ApiClient } from '../api/api-client.ts'
import { hasReason, unlessGone } from '../api/api-error.ts'
import { objectPath } from '../api/paths.ts'
import { chooseStopGraceSecs } from '../spec/eviction.ts'
import type { PodRequests } from '../spec/standby-requests.ts'
import type { ClusterWatch } from '../state/cluster-watch.ts'
import type { KubeService } from '../state/kube-service.ts'
import type { PodFacts } from '../state/read-pod.ts'

/** Updates and deletes pods. The changes reach the cache through the watch. A missing pod is not an error. */
export class Pods {
  readonly #api: ApiClient
  readonly #watch: ClusterWatch

  constructor(api: ApiClient, watch: ClusterWatch) {
    this.#api = api
    this.#watch = watch
  }

  /** Sets annotations on a pod. A null value removes the annotation. */
  async annotate(pod: PodFacts, annotations: Readonly<Record<string, string | null>>): Promise<void> {
    this.#watch.expectEvent('pods', pod.namespace)
    await unlessGone(this.#api.patch(objectPath('pods', pod), { metadata: { annotations } }))
  }

  /** Changes the requests of a pod's containers in place. A cluster that lacks the subresource answers with 404. */
  async resize(pod: PodFacts, requests: PodRequests): Promise<void> {
    const operations = pod.containers.flatMap(({ name, path }) =>
      Object.entries(requests[name] ?? {}).map(([key, value]) => ({
        op: 'replace',
        path: `${path}/resources/requests/${key}`,
        value,
      })),
    )
    await this.#api.patch(`${objectPath('pods', pod)}/resize`, operations)
  }

  /** Deletes a pod that has no requests. `graceMs` is the time from SIGTERM to SIGKILL; by default, the service's. */
  async stop({ definition }: KubeService, pod: PodFacts, graceMs?: number): Promise<void> {
    const gracePeriodSeconds = definition && chooseStopGraceSecs(definition.effective, pod.waitHook, graceMs)
    this.#watch.expectEvent('pods', pod.namespace)
    try {
      await unlessGone(
        this.#api.delete(objectPath('pods', pod), { gracePeriodSeconds, preconditions: { uid: pod.uid } }),
      )
    } catch (error) {
      if (!hasReason(error, 'Conflict')) throw error
    }
  }
}

import type { ApiClient } from '../api/api-client.ts'
import { hasReason, unlessGone } from '../api/api-error.ts'
import { objectPath } from '../api/paths.ts'
import type { ClusterWatch } from '../state/cluster-watch.ts'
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

  /** Deletes a pod. If it is already terminating, this can only shorten the grace period. */
  async delete(pod: PodFacts, graceMs?: number): Promise<void> {
    // Never use a grace period of 0: Kubernetes would remove the pod object while the pod may still be running.
    const gracePeriodSeconds = graceMs === undefined ? undefined : Math.max(1, Math.ceil(graceMs / 1000))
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

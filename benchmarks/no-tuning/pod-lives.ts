import type { SeenPod } from '../knative/pods.ts'
import type { Life } from './census.ts'

/**
 * Counts a pod as an instance from its creation until it is gone. It is ready when its application tells the census so.
 *
 * @param toSeconds converts the times of the pods to those of the census
 */
export function toLives(pods: readonly SeenPod[], counted: readonly Life[], toSeconds: (ms: number) => number): Life[] {
  return pods.map(({ pod, createdMs, goneMs }) => {
    const readyAt = counted.find(life => life.host === pod.status.podIP)?.readyAt
    return {
      startedAt: toSeconds(createdMs),
      ...(readyAt !== undefined && { readyAt }),
      ...(Number.isFinite(goneMs) && { endedAt: toSeconds(goneMs) }),
    }
  })
}

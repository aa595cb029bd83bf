import { type ObjectStore, timestamp } from './object-store.ts'
import type { KubeObject, Pod } from './objects.ts'
import { PODS, type Resource } from './resources.ts'
import { conflict } from './status-error.ts'

export interface DeleteOptions {
  readonly gracePeriodSeconds?: number
  readonly preconditions?: { readonly uid?: string; readonly resourceVersion?: string }
}

/**
 * Starts deleting an object. A running pod is only marked; its kubelet stops it and then removes it.
 *
 * @returns the object if it still exists, or undefined if it is gone
 */
export function deleteObject(
  store: ObjectStore,
  resource: Resource,
  object: KubeObject,
  options: DeleteOptions,
  nowMs: number,
): KubeObject | undefined {
  checkPreconditions(resource, object, options)
  const graceSecs = resource === PODS ? chooseGrace(object as Pod, options) : 0
  if (graceSecs === 0) {
    store.remove(resource, object)
    return undefined
  }
  const { metadata } = object
  const isSooner = graceSecs < (metadata.deletionGracePeriodSeconds ?? Number.POSITIVE_INFINITY)
  if (metadata.deletionTimestamp !== undefined && !isSooner) return object
  return store.replace(resource, {
    ...object,
    metadata: {
      ...metadata,
      deletionTimestamp: timestamp(nowMs + graceSecs * 1_000),
      deletionGracePeriodSeconds: graceSecs,
    },
  } as KubeObject)
}

function checkPreconditions(resource: Resource, { metadata }: KubeObject, { preconditions }: DeleteOptions): void {
  const { uid, resourceVersion } = preconditions ?? {}
  const refuse = (what: string, wanted: string, found: string): never => {
    throw conflict(
      resource,
      metadata.name,
      `Precondition failed: ${what} in precondition: ${wanted}, ${what} in object meta: ${found}`,
    )
  }
  if (uid !== undefined && uid !== metadata.uid) refuse('UID', uid, metadata.uid)
  if (resourceVersion !== undefined && resourceVersion !== metadata.resourceVersion)
    refuse('ResourceVersion', resourceVersion, metadata.resourceVersion)
}

/** Chooses a pod's grace period. It is 0 if the pod is unscheduled or has ended, because nothing is running. */
function chooseGrace({ spec, status }: Pod, { gracePeriodSeconds }: DeleteOptions): number {
  if (spec.nodeName === undefined || status.phase === 'Succeeded' || status.phase === 'Failed') return 0
  return gracePeriodSeconds ?? spec.terminationGracePeriodSeconds ?? 30
}

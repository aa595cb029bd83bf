import { isPinOf, type Pins } from '../../images/pins.ts'
import { findPin } from '../spec/pinned-images.ts'
import { isOwnContainer } from '../spec/release-fields.ts'
import { type KubeService, stayingPods } from './kube-service.ts'
import type { PodFacts } from './read-pod.ts'
import type { TemplateImage } from './read-replica-set.ts'

/**
 * Returns the digests of a service's first healthy pod that `known` lacks. A pod that has never been healthy pins
 * nothing, so that a repaired image can be pushed under the same tag.
 */
export function findNewPins(service: KubeService, known: Pins): Pins | undefined {
  const missing = (service.set?.images ?? []).filter(({ name, image }) => {
    const pin = findPin(known, name)
    return !isOwnContainer(name) && pin !== image && !isPinOf(pin, image) && !namesDigest(service, image)
  })
  if (missing.length === 0) return undefined
  const [first] = stayingPods(service)
    .filter(({ instance }) => instance?.record.state === 'healthy')
    .sort((a, b) => Number(a.instance?.record.healthyAtMs) - Number(b.instance?.record.healthyAtMs))
  const found = missing.flatMap(({ name, image }) => {
    const pin = first?.facts.images.get(name)?.pin
    // The template has a digest without a record if the store was restored from a backup.
    return pin === image || isPinOf(pin, image) ? [[name, pin] as const] : []
  })
  return found.length === 0 ? undefined : Object.fromEntries(found)
}

/** Returns the images of the ReplicaSet's template that lack their digests, with those added. */
export function listUnapplied({ set }: KubeService, pins: Pins): readonly TemplateImage[] {
  return (set?.images ?? []).flatMap(one => {
    const pin = findPin(pins, one.name)
    return isPinOf(pin, one.image) ? [{ ...one, image: pin }] : []
  })
}

/** Whether a pod that was created before its service was pinned has pulled a tag that has moved since. */
export function runsOtherImage({ set }: KubeService, pod: PodFacts): boolean {
  return (set?.images ?? []).some(({ name, image: wanted }) => {
    const { image = wanted, pin = null } = pod.images.get(name) ?? {}
    return isPinOf(wanted, image) && pin !== null && pin !== wanted
  })
}

/** Whether the service's description has the image's digest itself. */
function namesDigest({ definition }: KubeService, image: string): boolean {
  if (definition === undefined || !image.includes('@')) return false
  return JSON.stringify([definition.effective.image, definition.effective['pod-template']]).includes(image)
}

import { isPinOf, type Pins } from '../../images/pins.ts'

interface Container {
  readonly name: string
  readonly image?: string
  readonly imagePullPolicy?: string
}

const IMAGE_ID = /^(?:docker-pullable:\/\/)?([^@]+)@(sha256:[0-9a-f]{64})$/

/**
 * Returns a container's image with the digest that the kubelet reports, or null if other nodes may not find that digest.
 * An image that was loaded into a node has no digest, or has one under a made-up repository.
 */
export function readPin({ image = '', imagePullPolicy }: Container, imageId = ''): string | null {
  if (image.includes('@')) return image
  const [, repository, digest] = IMAGE_ID.exec(imageId) ?? []
  if (repository === undefined || imagePullPolicy === 'Never' || image.startsWith('localhost/')) return null
  return repositoryOf(repository) === repositoryOf(image) ? `${image}@${digest}` : null
}

/** Adds the digests to a pod's images. A pin of another image is ignored, as after a change of `default-image`. */
export function pinImages<Pod extends { readonly containers: readonly Container[] }>(
  pod: Pod & { readonly initContainers?: readonly Container[] | undefined },
  pins: Pins,
): Pod {
  const pin = (one: Container): Container =>
    isPinOf(findPin(pins, one.name), one.image ?? '') ? { ...one, image: String(pins[one.name]) } : one
  return { ...pod, containers: pod.containers.map(pin), initContainers: pod.initContainers?.map(pin) }
}

export function findPin(pins: Pins, container: string): string | undefined {
  return Object.hasOwn(pins, container) ? pins[container] : undefined
}

function repositoryOf(image: string): string {
  return image.replace(/:[^:/]*$/, '').replace(/^((index\.)?docker\.io\/)?(library\/)?/, '')
}

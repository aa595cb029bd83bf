import type { ServiceId } from '@waiter/base'
import { parseImageReference } from '@waiter/services/images'
import { contentKeyOf } from './image-names.ts'
import type { ImageUse } from './service-images.ts'

/** The images that one token needs on Waiter's hosts. */
export interface TokenImages {
  /** The image of the latest version, which is pulled in advance. */
  readonly latest: ImageUse | undefined
  /** The images of all versions that can serve or be restored. */
  readonly versions: readonly ImageUse[]
  /** True if requests can choose other services of these versions, by their user or by parameters. */
  readonly hasVariants: boolean
}

/**
 * Returns the content keys of the images that must stay on a host.
 *
 * @param running the services that exist on the host, which need not have a token
 * @param pins the pin of every service that has one
 */
export function listUsedImages(
  tokens: readonly TokenImages[],
  running: readonly ImageUse[],
  pins: ReadonlyMap<ServiceId, string>,
): ReadonlySet<string> {
  const uses = [...running, ...tokens.flatMap(({ versions }) => versions)]
  // The ids of a version's variants are unknown, so every pin of its image counts.
  const varied = new Set(tokens.flatMap(one => (one.hasVariants ? one.versions.map(({ image }) => image) : [])))
  const names = [
    ...uses.flatMap(({ pinId, image }) => [image, pins.get(pinId) ?? '']),
    ...[...pins.values()].filter(pin => varied.has(pin.slice(0, pin.indexOf('@')))),
  ]
  return new Set(
    [...new Set(names)].flatMap(name => {
      const { repository = '', digest } = parseImageReference(name) ?? {}
      return digest === undefined ? [] : [contentKeyOf({ repository, digest })]
    }),
  )
}

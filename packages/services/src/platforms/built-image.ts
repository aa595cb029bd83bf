import type { ServicesConfig } from '../config.ts'
import { mergeDefaults } from '../description/effective-description.ts'
import type { ServiceDescription } from '../model/description.ts'
import { worksOn } from './capabilities.ts'
import { findOwnHosts, kindOf } from './find-platform.ts'

/**
 * The `image` of a token whose `release` is an image that was built from a Dockerfile. No registry can have this name,
 * because the top-level domain `invalid` is reserved.
 */
export const BUILT_IMAGE = 'waiter.invalid/built'

/** Returns the platform on which a token runs if it has an image. */
export function findImagePlatform(token: ServiceDescription, config: ServicesConfig): string | undefined {
  const { scheduler } = mergeDefaults(token, config)
  return config.platforms?.find(one => one === scheduler) ?? config.imagePlatform
}

/** Returns the platform of Waiter's own hosts if they run images. */
export function findEnginePlatform(config: ServicesConfig): string | undefined {
  return config.containers && findOwnHosts(config)
}

/** Explains why a token cannot run an image that Waiter builds. Returns undefined if it can. */
export function explainNoDockerfile(token: ServiceDescription, config: ServicesConfig): string | undefined {
  const enginePlatform = findEnginePlatform(config)
  const needs = "A Dockerfile needs a container engine on Waiter's own hosts"
  const platform = findImagePlatform(token, config)
  const isBuilt = worksOn('dockerfiles', kindOf(platform, config))
  if (enginePlatform === undefined && !isBuilt)
    return `The platform ${platform} builds no Dockerfile. Build the image yourself, push it to a registry, and deploy it with waiter deploy --image.`
  if (enginePlatform === undefined)
    return `${needs}, and this cluster has none. An administrator starts Waiter with --containers, or sets scheduler-config.containers.socket.`
  if (isBuilt) return undefined
  return `${needs}, but the token would run on the platform ${platform}. Set scheduler to ${enginePlatform}.`
}

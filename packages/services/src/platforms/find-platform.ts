import type { ServicesConfig } from '../config.ts'
import { mergeDefaults } from '../description/effective-description.ts'
import type { ServiceDescription } from '../model/description.ts'
import type { PlatformKind } from '../model/platform-kinds.ts'

export interface NamedPlatform {
  readonly name: string
  readonly kind: PlatformKind
}

/** Returns the kind of a platform. A name that no other platform has stands for Waiter's own hosts. */
export function kindOf(name: string | undefined, { platformKinds = {} }: ServicesConfig): PlatformKind {
  return name !== undefined && Object.hasOwn(platformKinds, name) ? platformKinds[name]! : 'process'
}

/** Returns the platform on which a new service of this token starts. */
export function findPlatform(token: ServiceDescription, config: ServicesConfig): NamedPlatform {
  const { scheduler, image } = mergeDefaults(token, config)
  const named = config.platforms?.find(one => one === scheduler)
  const name = named ?? (image === undefined ? undefined : config.imagePlatform) ?? config.defaultPlatform ?? 'process'
  return { name, kind: kindOf(name, config) }
}

/** Returns the name of the platform of Waiter's own hosts, if they are one. */
export function findOwnHosts(config: ServicesConfig): string | undefined {
  return config.platforms?.find(name => kindOf(name, config) === 'process')
}

/** Names the platform of a service for a message, such as "on the platform pods". Undefined for Waiter's own hosts. */
export function findRemotePlace(token: ServiceDescription, config: ServicesConfig): string | undefined {
  const { name, kind } = findPlatform(token, config)
  return kind === 'process' ? undefined : `on the platform ${name}`
}

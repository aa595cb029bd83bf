// Checks a token against what its platform can do.
import type { ServicesConfig } from '../config.ts'
import { mergeDefaults } from '../description/effective-description.ts'
import { listed } from '../keys/checks/map-checks.ts'
import type { ServiceDescription } from '../model/description.ts'
import type { PlatformKind } from '../model/platform-kinds.ts'
import { listLinks } from '../tokens/token-links.ts'
import { BUILT_IMAGE, explainNoDockerfile } from './built-image.ts'
import { listUsedKeys, type Support, worksOn } from './capabilities.ts'
import { findOwnHosts, findPlatform, type NamedPlatform } from './find-platform.ts'

export const HOW_TO_RUN_IMAGES: string =
  'To run images on Docker or Podman, an administrator starts Waiter with --containers, or sets scheduler-config.containers.socket.'

export const NEEDS_ROUTER_SERVICE: string =
  'links is not available for pods until an administrator sets scheduler-config.kubernetes.router-service, through which they reach the routers.'

/** Explains that a platform has no URL from which its instances could download a release. */
export function explainNoDownload(where: string): string {
  return `release is not available ${where}. An administrator must set that platform's release-url in scheduler-config, so that its instances can download uploaded code.`
}

/** Explains that a build and its result are of no use on Mesos, on Marathon or in a container, and what to do instead. */
export function explainNoBuild(where: string): string {
  return (
    `A service ${where} cannot use a build: builds run on Waiter's own hosts, and their results may not work elsewhere. ` +
    'Put the code into an image, or build the folder yourself and write build: false in waiter-app.yaml. ' +
    'To upload files that .gitignore leaves out, write lines such as !dist in .waiterignore.'
  )
}

/** Explains why a platform refuses one of the keys of a description. Returns undefined if it refuses none. */
export function explainRefusedKey(
  description: ServiceDescription,
  { name, kind }: { readonly name: string; readonly kind: string },
): string | undefined {
  // The first is `data-directory` rather than the `single-instance` that it implies.
  const found = listUsedKeys(description, kind).find(({ state }) => state === 'refused')
  if (found?.state !== 'refused') return undefined
  return `${found.name} is not available on the platform ${name}. ${found.reason}`
}

/** Returns a sentence if the write of a token must be refused because of its platform. */
export function findPlatformProblems(token: ServiceDescription, config: ServicesConfig): readonly string[] {
  if (token.image === BUILT_IMAGE) return [explainNoDockerfile(token, config) ?? []].flat()
  const { image, scheduler } = mergeDefaults(token, config)
  const platform = findPlatform(token, config)
  if (image !== undefined && config.imagePlatform === undefined && platform.name !== scheduler) {
    const key = (['data-directory', 'single-instance', 'release'] as const).find(name => token[name])
    if (key !== undefined)
      return [`${key} is not available with an image, because no platform of this cluster runs images.`]
  }
  if (platform.kind === 'kubernetes' && token['data-directory'] === true && token['single-instance'] !== true)
    return [
      `data-directory needs single-instance: true on the platform ${platform.name}, because only one pod can mount its volume.`,
    ]
  if (platform.kind === 'kubernetes' && listLinks(token).length > 0 && config.routerService === undefined)
    return [NEEDS_ROUTER_SERVICE]
  const problem = explainRefusedKey(token, platform) ?? findDownloadProblem(token, platform, config)
  if (problem === undefined) return []
  const own = findOwnHosts(config)
  return [own === undefined || image !== undefined ? problem : `${problem} Set scheduler to ${own}.`]
}

function findDownloadProblem(
  { release }: ServiceDescription,
  { name, kind }: NamedPlatform,
  { platformsWithReleases = [] }: ServicesConfig,
): string | undefined {
  if (release === undefined || kind === 'process' || platformsWithReleases.includes(name)) return undefined
  return explainNoDownload(`on the platform ${name}`)
}

/** Returns the warnings for a token that is accepted, but that its platform will not run, or not as it is written. */
export function findPlatformWarnings(token: ServiceDescription, config: ServicesConfig): readonly string[] {
  const merged = mergeDefaults(token, config)
  const { name, kind } = findPlatform(token, config)
  const keysThat = (wanted: Support['state'], description: ServiceDescription): readonly string[] =>
    listUsedKeys(description, kind).flatMap(key => (key.state === wanted && key.name !== 'image' ? [key.name] : []))
  const lacking = keysThat('fails', merged)
  const lack = `This token cannot run, because the platform ${name} does not support ${listed(lacking)}. Remove that, or choose another platform with scheduler.`
  return [
    ...[findProgramWarning(token, kind, config) ?? []].flat(),
    ...(lacking.length > 0 ? [lack] : []),
    ...keysThat('ignored', token).map(key => `${key} has no effect on the platform ${name}.`),
  ]
}

/** Warns if the platform runs no images, or no commands, and the token has that. */
function findProgramWarning(token: ServiceDescription, kind: PlatformKind, config: ServicesConfig): string | undefined {
  const { scheduler, image, cmd, 'cmd-type': cmdType = 'shell' } = mergeDefaults(token, config)
  const { platforms, containers, imagePlatform } = config
  if (image !== undefined) {
    if (kind === 'process' ? containers !== undefined : worksOn('image', kind)) return undefined
    const name = platforms?.find(one => one === scheduler) ?? imagePlatform
    const problem =
      name === undefined ? 'no platform of this cluster runs images' : `the platform ${name} runs no images`
    const hasOwnHosts = platforms === undefined || findOwnHosts(config) !== undefined
    return `This token cannot run, because ${problem}.${hasOwnHosts ? ` ${HOW_TO_RUN_IMAGES}` : ''}`
  }
  if (cmdType !== 'shell' && kind !== 'kubernetes')
    return `This token cannot run, because it has cmd-type ${cmdType} and no image. Set image, or remove cmd-type.`
  if (kind !== 'process' || cmd === undefined || containers?.allowsCommands !== false) return undefined
  return 'This token needs an image, because scheduler-config.containers.allow-commands is false.'
}

export function explainForeignBuild(platform: string): string {
  return `The release was built on another kind of platform, and may not work on ${platform}. Run waiter deploy again.`
}

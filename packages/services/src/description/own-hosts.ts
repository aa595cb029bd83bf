import { BUILT_IMAGE, explainNoDockerfile } from '../builds/built-image.ts'
import type { ServicesConfig } from '../config.ts'
import { listDemanding } from '../keys/platform-needs.ts'
import type { ServiceDescription } from './description.ts'
import { mergeDefaults } from './effective-description.ts'

/**
 * Explains why a service cannot run on Kubernetes, Mesos or Marathon. Returns undefined if it can.
 *
 * @param where names the platform, such as "on the platform pods"
 */
export function explainOwnHostsOnly(description: ServiceDescription, where: string): string | undefined {
  // Take the last, so that the message names `single-instance` rather than `data-directory`.
  const found = listDemanding(description).findLast(({ platforms }) => platforms?.ownHostsReason !== undefined)
  return found && `${found.name} is not available ${where}. ${found.platforms?.ownHostsReason}`
}

/** Explains that a platform has no URL from which its instances could download a release. */
export function explainNoDownload(where: string): string {
  return `release is not available ${where}. An administrator must set that platform's release-url in scheduler-config, so that its instances can download uploaded code.`
}

/** Explains that a build and its result are of no use on Kubernetes, Mesos or Marathon, and what to do instead. */
export function explainNoBuild(where: string): string {
  return (
    `A service ${where} cannot use a build: builds run on Waiter's own hosts, and their results may not work elsewhere. ` +
    'Put the code into an image, or build the folder yourself and write build: false in waiter-app.yaml. ' +
    'To upload files that .gitignore leaves out, write lines such as !dist in .waiterignore.'
  )
}

/** Names the platform of a service for a message, such as "on the platform pods". Undefined for Waiter's own hosts. */
export function findRemotePlace(token: ServiceDescription, config: ServicesConfig): string | undefined {
  const { scheduler, image } = mergeDefaults(token, config)
  const { platforms = [], remotePlatforms = [], defaultPlatform, imagePlatform } = config
  const ownForImages = remotePlatforms.includes(imagePlatform ?? '') ? undefined : imagePlatform
  const name = platforms.find(one => one === scheduler) ?? (image === undefined ? defaultPlatform : ownForImages)
  const isRemote = name === undefined ? image !== undefined : remotePlatforms.includes(name)
  if (!isRemote) return undefined
  return name === undefined ? 'with an image' : `on the platform ${name}`
}

export const HOW_TO_RUN_IMAGES: string =
  'To run images on Docker or Podman, an administrator starts Waiter with --containers, or sets scheduler-config.containers.socket.'

/** Returns a warning if a token would go to Waiter's own hosts, and they do not run what it describes. */
export function findHostWarnings(token: ServiceDescription, config: ServicesConfig): readonly string[] {
  const { scheduler, image, cmd } = mergeDefaults(token, config)
  const { platforms = [], remotePlatforms = [], defaultPlatform, imagePlatform, containers } = config
  const name = platforms.find(one => one === scheduler) ?? (image === undefined ? defaultPlatform : imagePlatform)
  if (remotePlatforms.includes(name ?? '')) return []
  if (image !== undefined && containers === undefined) {
    const problem =
      name === undefined ? 'no platform of this cluster runs images' : `the platform ${name} runs no images`
    const hasOwnHosts = platforms.length === 0 || platforms.length > remotePlatforms.length
    return [`This token cannot run, because ${problem}.${hasOwnHosts ? ` ${HOW_TO_RUN_IMAGES}` : ''}`]
  }
  if (image !== undefined || cmd === undefined || containers?.allowsCommands !== false) return []
  return ['This token needs an image, because scheduler-config.containers.allow-commands is false.']
}

function findDownloadProblem(token: ServiceDescription, where: string, config: ServicesConfig): string | undefined {
  if (token.release === undefined) return undefined
  const { scheduler, image } = mergeDefaults(token, config)
  const { platforms = [], platformsWithReleases = [], defaultPlatform, imagePlatform } = config
  const name = platforms.find(one => one === scheduler) ?? (image === undefined ? defaultPlatform : imagePlatform)
  if (name === undefined) return `release is not available ${where}, because no platform of this cluster runs images.`
  return platformsWithReleases.includes(name) ? undefined : explainNoDownload(`on the platform ${name}`)
}

/** Returns a sentence if the token needs Waiter's own hosts but would run on another platform. */
export function findPlatformProblems(token: ServiceDescription, config: ServicesConfig): readonly string[] {
  if (token.image === BUILT_IMAGE) return [explainNoDockerfile(token, config) ?? []].flat()
  const where = findRemotePlace(token, config)
  const problem = where && (explainOwnHostsOnly(token, where) ?? findDownloadProblem(token, where, config))
  if (problem === undefined) return []
  const { image } = mergeDefaults(token, config)
  const { platforms = [], remotePlatforms = [] } = config
  const own = platforms.find(one => !remotePlatforms.includes(one))
  return [own === undefined || image !== undefined ? problem : `${problem} Set scheduler to ${own}.`]
}

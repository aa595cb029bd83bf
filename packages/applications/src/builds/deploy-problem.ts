import {
  BUILT_IMAGE,
  explainForeignBuild,
  explainNoBuild,
  explainRefusedKey,
  findPlatform,
  type JsonObject,
  mergeDefaults,
  type ServiceDescription,
  type ServicesConfig,
  type TokenError,
  tokenError,
  validateTokenBody,
  worksOn,
} from '@waiter/services'

/** The keys of a token that choose its platform. */
const PLATFORM_KEYS = ['image', 'profile', 'scheduler']
/** Stands for the release, which is not uploaded yet. */
const ANY_RELEASE = `sha256:${'0'.repeat(64)}`

/** Returns the reason why a token's platform cannot run a release, or undefined if it can. */
export function findDeployProblem(token: JsonObject, isBuilt: boolean, config: ServicesConfig): TokenError | undefined {
  const validated = validatePlatformKeys(token, config)
  if (!validated.ok) return validated.error
  if (token['image'] === BUILT_IMAGE) return undefined
  const placed = validated.value as ServiceDescription
  const problem =
    (isBuilt ? explainNoCommandBuild(placed, config) : undefined) ??
    explainRefusedKey(token as ServiceDescription, findPlatform(placed, config))
  return problem === undefined ? undefined : tokenError(400, problem, {})
}

/** Whether a token's release would run directly on Waiter's hosts, and so with their programs. */
export function runsOnHosts(token: JsonObject, config: ServicesConfig): boolean {
  const validated = validatePlatformKeys(token, config)
  if (!validated.ok) return false
  const placed = validated.value as ServiceDescription
  return findPlatform(placed, config).kind === 'process' && mergeDefaults(placed, config).image === undefined
}

function validatePlatformKeys(token: JsonObject, config: ServicesConfig): ReturnType<typeof validateTokenBody> {
  const body = Object.fromEntries(Object.entries(token).filter(([key]) => PLATFORM_KEYS.includes(key)))
  return validateTokenBody({ ...body, release: ANY_RELEASE }, config)
}

/** Returns the reason why a token cannot run the result of a command, which a pod or a host has built. */
export function findBuiltProblem(
  token: JsonObject,
  isFromPod: boolean,
  config: ServicesConfig,
): TokenError | undefined {
  const problem = findDeployProblem(token, true, config)
  if (problem !== undefined) return problem
  const { name, kind } = findPlatform(token as ServiceDescription, config)
  return isFromPod === (kind !== 'process') ? undefined : tokenError(400, explainForeignBuild(name), {})
}

/** Explains why no command may build a token's release. Returns undefined if one may. */
export function explainNoCommandBuild(token: ServiceDescription, config: ServicesConfig): string | undefined {
  const { name, kind } = findPlatform(token, config)
  if (!worksOn('builds', kind)) return explainNoBuild(`on the platform ${name}`)
  if (kind !== 'process') return undefined
  // The command runs outside of the image, so its result may not work there, even on the same host.
  if (mergeDefaults(token, config).image !== undefined) return explainNoBuild('with an image')
  if (config.containers?.allowsCommands !== false) return undefined
  return 'This cluster runs only containers, because scheduler-config.containers.allow-commands is false. Build with a Dockerfile.'
}

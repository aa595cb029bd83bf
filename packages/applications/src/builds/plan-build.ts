import { err, ok, type Result } from '@waiter/base'
import {
  authorizeTokenPost,
  type BuildEvent,
  type BuildOrder,
  COMMIT_ID,
  checkTokenName,
  computeEffectiveDescription,
  type DockerfileOrder,
  describeOversize,
  type Entitlements,
  explainNoDockerfile,
  findEnginePlatform,
  findImagePlatform,
  findPlatform,
  HOW_TO_RUN_IMAGES,
  isJsonObject,
  type JsonObject,
  kindOf,
  mergeDefaults,
  type PodBuildOrder,
  type PullOrder,
  refuseOtherWriter,
  type ServiceDescription,
  type ServicesConfig,
  type TokenError,
  type TokenRecord,
  tokenError,
  validateTokenBody,
} from '@waiter/services'
import { explainNoCommandBuild } from './deploy-problem.ts'
import { checkDockerfile, describeDockerfileProblem } from './dockerfile/render.ts'

/** The keys of a token that affect its build. */
const BUILD_KEYS = ['cpus', 'env', 'mem', 'owner', 'profile', 'run-as-user', 'scheduler']
/** Those that also affect a build in a pod. */
const POD_KEYS = ['cmd', 'image', 'namespace', 'node-selector', 'pod-template', 'service-account', 'tolerations']

/**
 * Installing dependencies takes more memory than most servers. A build gets the first of these limits, in MiB, that its
 * user may have. A pod reserves all of its limit on a node, so it gets less.
 */
const BUILD_MEM = { host: [2048, 1024], pod: [1024] }

/** The entry of a token's `metadata` with the time of the last `waiter deploy --rebuild`. */
export const REBUILT_AT = 'rebuilt-at'

interface TokenRequest {
  readonly token: string
  /** The token as the client is about to write it. */
  readonly description: JsonObject
  /** Replaces the token's `mem` for the build. */
  readonly mem?: number | undefined
}

export interface BuildRequest extends TokenRequest {
  readonly source: string
}

export interface BuildContext {
  /** The stored token, even if it is marked as deleted. */
  readonly existing: TokenRecord | undefined
  /** The requester's principal. */
  readonly requester: string
  readonly countLiveTokens: (owner: string) => number
  readonly entitlements: Entitlements
  readonly config: ServicesConfig
}

/** Decides as whom and within which limits a build's command runs. */
export function planBuild(
  request: BuildRequest & { readonly command: string },
  context: BuildContext,
): Result<BuildOrder | PodBuildOrder, TokenError> {
  const { token, source, command } = request
  const planned = planLimits(request, context, true)
  if (!planned.ok) return planned
  const { description, ...limits } = planned.value
  const commit = textAt(request.description, 'deploy-commit', 'id') ?? ''
  const order = { ...limits, ...(COMMIT_ID.test(commit) && { commit }) }
  const { image } = request.description
  const placed = { ...description, ...(typeof image === 'string' && { image }) }
  const problem = explainNoCommandBuild(placed, context.config)
  if (problem !== undefined) return refuse(token, problem)
  const { name: platform, kind } = findPlatform(placed, context.config)
  if (kind === 'process') return ok({ ...order, source, command })
  const pod = validateTokenBody(selectKeys(request.description, [...BUILD_KEYS, ...POD_KEYS]), context.config)
  if (!pod.ok) return pod
  const core = { ...(pod.value as ServiceDescription), 'run-as-user': order.user }
  const definition = { id: 'build', core, effective: computeEffectiveDescription(core, context.config) }
  const python = /^3\.\d{1,2}$/.exec(textAt(request.description, 'deploy-versions', 'python') ?? '')?.[0]
  const tools = request.description['build-tools'] === true && { tools: { python } }
  return ok({ ...order, source, command, platform, definition, ...tools })
}

/** Decides with whose logins and within which limits a Dockerfile is built. */
export function planDockerfileBuild(
  request: BuildRequest & { readonly dockerfile: string },
  context: BuildContext,
): Result<DockerfileOrder, TokenError> {
  const { token, source, dockerfile } = request
  const planned = planLimits(request, context, false)
  if (!planned.ok) return planned
  const { description, ...order } = planned.value
  const problem = explainNoDockerfile(description, context.config)
  if (problem !== undefined) return refuse(token, problem)
  const read = checkDockerfile(dockerfile, order.env)
  if (!read.ok) return refuse(token, describeDockerfileProblem(read.error))
  const rebuiltAt = readRebuiltAt(request.description)
  return ok({ ...order, source, dockerfile, env: read.value.args, ...(rebuiltAt && { rebuiltAt }) })
}

/** Decides with whose logins an image is pulled. Returns the only event if another platform will pull it. */
export function planPull(
  request: TokenRequest & { readonly image: string },
  context: BuildContext,
): Result<PullOrder | BuildEvent, TokenError> {
  const { token, image } = request
  const { config } = context
  const allowed = authorize(request, context)
  if (!allowed.ok) return allowed
  const { description, owner, user } = allowed.value
  const platform = findImagePlatform(description, config)
  if (platform !== undefined && platform === findEnginePlatform(config)) return ok({ token, owner, user, image })
  const kind = kindOf(platform, config)
  if (kind !== 'process') return ok({ kind: 'unchecked', pods: kind === 'kubernetes' })
  return refuse(token, `The token's platform runs no images. ${HOW_TO_RUN_IMAGES}`)
}

export interface Allowed extends Pick<BuildOrder, 'owner' | 'user'> {
  readonly description: ServiceDescription
}

/** Decides as whom and with how much memory a build runs. Only a command can run in a pod. */
export function planLimits(
  request: TokenRequest,
  context: BuildContext,
  isCommand: boolean,
): Result<Allowed & Omit<BuildOrder, 'source' | 'command'>, TokenError> {
  const { token } = request
  const allowed = authorize(request, context)
  if (!allowed.ok) return allowed
  const { cpus = 0, mem, env = {} } = mergeDefaults(allowed.value.description, context.config)
  if (mem === undefined) return refuse(token, 'A build needs a memory limit. Set mem.')
  const { description, user } = allowed.value
  const describe = (mem: number) => describeOversize({ cpus, mem }, user, context.config.resourceLimits)
  const oversize = describe(mem)
  if (oversize !== undefined) return refuse(token, `The build is too large. ${oversize}`)
  const isPod = isCommand && findPlatform(description, context.config).kind !== 'process'
  const usual = request.mem ?? BUILD_MEM[isPod ? 'pod' : 'host'].find(one => describe(one) === undefined)
  return ok({ token, ...allowed.value, env, memMb: Math.max(mem, usual ?? 0) })
}

/**
 * An order is allowed only if the requester could write the same description into the token, and so could run any
 * command or image in the same way.
 */
function authorize(request: TokenRequest, context: BuildContext): Result<Allowed, TokenError> {
  const { existing, requester, entitlements, config } = context
  const { token } = request
  const name = checkTokenName(token, config)
  if (!name.ok) return name
  const otherWriter = refuseOtherWriter(token, existing)
  if (otherWriter !== undefined) return err(otherWriter)
  const given = { ...request.description, ...(request.mem !== undefined && { mem: request.mem }) }
  const validated = validateTokenBody(selectKeys(given, BUILD_KEYS), config)
  if (!validated.ok) return validated
  const description = validated.value as ServiceDescription & { readonly owner?: string }
  const live = existing?.deleted === true ? undefined : existing
  const { owner = live?.owner ?? entitlements.nameOf(requester), 'run-as-user': runAsUser } = description
  const edited = { ...live, owner, 'run-as-user': runAsUser } as JsonObject
  const refusal = authorizeTokenPost({ ...context, token, live, edited, owner, isAdminMode: false })
  if (refusal !== undefined) return err(refusal)
  // Without a fixed user, each requester's service runs as that requester.
  const user = runAsUser === undefined || runAsUser === '*' ? entitlements.nameOf(requester) : runAsUser
  return ok({ description, owner: entitlements.nameOf(requester), user })
}

export function readRebuiltAt(description: JsonObject): string | undefined {
  return textAt(description, 'metadata', REBUILT_AT)
}

function textAt(description: JsonObject, key: string, name: string): string | undefined {
  const map = description[key]
  const value = isJsonObject(map) ? map[name] : undefined
  return typeof value === 'string' ? value : undefined
}

function selectKeys(description: JsonObject, keys: readonly string[]): JsonObject {
  return Object.fromEntries(Object.entries(description).filter(([key]) => keys.includes(key)))
}

function refuse(token: string, message: string): Result<never, TokenError> {
  return err(tokenError(400, message, { token }))
}

import type { ServicesConfig } from '../config.ts'
import type { PreviousToken } from '../tokens/token.ts'
import { computeTokenMetadata } from '../tokens/token-metadata.ts'
import type { ServiceDescription } from './description.ts'
import { mergeDefaults } from './effective-description.ts'

/** The default of `stream-close-secs`. */
export const STREAM_CLOSE_SECS = 5

/** Returns true if at most one instance of the description's token may exist at any time. */
export function isSingleInstance(description: ServiceDescription): boolean {
  return description['single-instance'] === true
}

/**
 * Returns true if the token's old version must end before its new version starts. That holds for `single-instance`, and
 * for a token that allows one instance and neither falls back to an old version nor keeps one.
 */
export function stopsBeforeStart(token: PreviousToken, config: ServicesConfig): boolean {
  if (isSingleInstance(token)) return true
  const metadata = computeTokenMetadata(token, config)
  if (metadata['fallback-period-secs'] > 0 || metadata['stale-timeout-mins'] > 0) return false
  const isSplit = (metadata['traffic-split']?.percent ?? 100) < 100
  return !isSplit && mergeDefaults(token, config)['max-instances'] === 1
}

/** Returns a sentence for each reason why Waiter could not keep a `single-instance` token to one instance. */
export function findSingleInstanceProblems(token: PreviousToken, config: ServicesConfig): readonly string[] {
  if (!isSingleInstance(token)) return []
  const lines: string[] = []
  const user = token['run-as-user']
  if ((user === undefined || user === '*') && config.oneUser === undefined)
    lines.push('single-instance needs a concrete run-as-user, because each requester would otherwise get an instance.')
  if ((token['allowed-params'] ?? []).length > 0)
    lines.push('single-instance cannot be combined with allowed-params, because each value would get an instance.')
  if ((computeTokenMetadata(token, config)['traffic-split']?.percent ?? 100) < 100)
    lines.push('single-instance cannot be combined with traffic-split, which runs two versions at once.')
  const platform = findPlatformProblem(mergeDefaults(token, config), config)
  return platform === undefined ? lines : [...lines, platform]
}

function findPlatformProblem({ scheduler, image }: ServiceDescription, config: ServicesConfig): string | undefined {
  const { platforms = [], remotePlatforms = [], defaultPlatform } = config
  const name = platforms.find(one => one === scheduler) ?? (image === undefined ? defaultPlatform : undefined)
  const isRemote = name === undefined ? image !== undefined : remotePlatforms.includes(name)
  if (!isRemote) return undefined
  const own = platforms.find(one => !remotePlatforms.includes(one))
  const where = name === undefined ? 'with an image' : `on the platform ${name}`
  const advice = own === undefined || image !== undefined ? '' : ` Set scheduler to ${own}.`
  return `single-instance is not available ${where}. ${REMOTE_PLATFORM_REASON}${advice}`
}

/** The reason why only Waiter's own hosts run `single-instance` services. */
export const REMOTE_PLATFORM_REASON =
  'Kubernetes, Mesos and Marathon replace an instance on an unreachable node before it has ended.'

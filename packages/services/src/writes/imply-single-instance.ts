// Two processes can damage the files of a data directory, so its token runs one instance unless it asks for several.
import type { ServicesConfig } from '../config.ts'
import { mergeDefaults } from '../description/effective-description.ts'
import { isSingleInstance } from '../description/single-instance.ts'
import { leavesSharingOpen } from '../keys/checks/automatic-keys.ts'
import type { ServiceDescription } from '../model/description.ts'
import { keptWritesOf, type TokenRecord } from '../model/token.ts'
import { pickParameters } from '../request/discover-service.ts'
import { canonicalJson, type JsonObject } from '../values/json.ts'

const SINGLE = 'single-instance'
const IMPLIED = `The token gets ${SINGLE}, because two processes could damage the files in its data directory. To let several share it, set ${SINGLE}: false.`
const CHOICE = `Several instances of this token may write to its data directory at once, which can damage its files. To run one at a time, set ${SINGLE}: true. To go on with several, set ${SINGLE}: false.`

export interface CompletedBody {
  readonly body: JsonObject
  readonly warnings: readonly string[]
  /** Why the write must be refused, once its writer has proved to have the right. */
  readonly problems?: readonly string[]
}

/**
 * Adds `single-instance` to a body that has not been validated. A write takes no instances from a token that shares its
 * directory already: it may keep or restore a version, but a new version is refused until the owner has chosen.
 */
export function implySingleInstance(
  { body, warnings }: CompletedBody,
  live: TokenRecord | undefined,
  config: ServicesConfig,
): CompletedBody {
  const isOpen = (keys: JsonObject): boolean =>
    leavesSharingOpen(keys) && (keys['min-instances'] !== undefined || inheritedMinimum(keys.profile, config) <= 1)
  if (!isOpen(body)) return { body, warnings }
  const implied = { body: { ...body, [SINGLE]: true }, warnings: [...warnings, IMPLIED] }
  if (live !== undefined && isSingleInstance(live)) return implied
  const parameters = canonicalJson(pickParameters(body as ServiceDescription))
  if (keptWritesOf(live).some(write => canonicalJson(pickParameters(write)) === parameters)) return { body, warnings }
  const isShared = live !== undefined && isOpen({ ...live }) && mergeDefaults(live, config)['max-instances'] !== 1
  return isShared ? { body, warnings, problems: [CHOICE] } : implied
}

function inheritedMinimum(profile: unknown, config: ServicesConfig): number {
  return mergeDefaults(typeof profile === 'string' ? { profile } : {}, config)['min-instances'] ?? 1
}

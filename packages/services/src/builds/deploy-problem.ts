import type { ServicesConfig } from '../config.ts'
import type { ServiceDescription } from '../description/description.ts'
import { explainNoBuild, explainOwnHostsOnly, findRemotePlace } from '../description/own-hosts.ts'
import type { TokenError } from '../tokens/token.ts'
import { tokenError } from '../tokens/token-name.ts'
import { validateTokenBody } from '../tokens/validate-token-body.ts'
import type { JsonObject } from '../values/json.ts'

/** The keys of a token that choose its platform. */
const PLATFORM_KEYS = ['image', 'profile', 'scheduler']
/** Stands for the release, which is not uploaded yet. */
const ANY_RELEASE = `sha256:${'0'.repeat(64)}`

/** Returns the reason why a token's platform cannot run a release, or undefined if it can. */
export function findDeployProblem(token: JsonObject, isBuilt: boolean, config: ServicesConfig): TokenError | undefined {
  const body = Object.fromEntries(Object.entries(token).filter(([key]) => PLATFORM_KEYS.includes(key)))
  const validated = validateTokenBody({ ...body, release: ANY_RELEASE }, config)
  if (!validated.ok) return validated.error
  const where = findRemotePlace(validated.value as ServiceDescription, config)
  if (where === undefined) return undefined
  const problem = isBuilt ? explainNoBuild(where) : explainOwnHostsOnly(token as ServiceDescription, where)
  return problem === undefined ? undefined : tokenError(400, problem, {})
}

import { err, ok, type Result } from '@waiter/base'
import type { Entitlements } from '../access/entitlements.ts'
import type { ServicesConfig } from '../config.ts'
import type { ServiceDescription } from '../description/description.ts'
import { mergeDefaults } from '../description/effective-description.ts'
import { describeOversize } from '../description/oversize.ts'
import { explainNoBuild, findRemotePlace } from '../description/own-hosts.ts'
import { refuseOtherWriter } from '../objects/object-token.ts'
import type { TokenError, TokenRecord } from '../tokens/token.ts'
import { authorizeTokenPost } from '../tokens/token-authorization.ts'
import { checkTokenName, tokenError } from '../tokens/token-name.ts'
import { validateTokenBody } from '../tokens/validate-token-body.ts'
import type { JsonObject } from '../values/json.ts'
import type { BuildOrder } from './build-order.ts'

/** The keys of a token that affect its build. */
const BUILD_KEYS = ['cpus', 'env', 'image', 'mem', 'owner', 'profile', 'run-as-user', 'scheduler']

export interface BuildRequest {
  readonly token: string
  readonly source: string
  readonly command: string
  /** The token as the client is about to write it. */
  readonly description: JsonObject
  /** Replaces the token's `mem` for the build. */
  readonly mem?: number | undefined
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

/**
 * Decides as whom and within which limits a build runs. A build is allowed only if the requester could write the same
 * description into the token, and so could run any command in the same way.
 */
export function planBuild(request: BuildRequest, context: BuildContext): Result<BuildOrder, TokenError> {
  const { existing, requester, entitlements, config } = context
  const { token, source, command } = request
  const name = checkTokenName(token, config)
  if (!name.ok) return name
  const otherWriter = refuseOtherWriter(token, existing)
  if (otherWriter !== undefined) return err(otherWriter)
  const given = { ...request.description, ...(request.mem !== undefined && { mem: request.mem }) }
  const body = Object.fromEntries(Object.entries(given).filter(([key]) => BUILD_KEYS.includes(key)))
  const validated = validateTokenBody(body, config)
  if (!validated.ok) return validated
  const description = validated.value as ServiceDescription & { readonly owner?: string }
  const live = existing?.deleted === true ? undefined : existing
  const { owner = live?.owner ?? entitlements.nameOf(requester), 'run-as-user': runAsUser } = description
  const edited = { ...live, owner, 'run-as-user': runAsUser } as JsonObject
  const refusal = authorizeTokenPost({ ...context, token, live, edited, owner, isAdminMode: false })
  if (refusal !== undefined) return err(refusal)
  // Without a fixed user, each requester's service runs as that requester.
  const user = runAsUser === undefined || runAsUser === '*' ? entitlements.nameOf(requester) : runAsUser
  const { cpus = 0, mem, env = {} } = mergeDefaults(description, config)
  const refuse = (message: string) => err(tokenError(400, message, { token }))
  if (mem === undefined) return refuse('A build needs a memory limit. Set mem.')
  const where = findRemotePlace(description, config)
  if (where !== undefined) return refuse(explainNoBuild(where))
  const oversize = describeOversize({ cpus, mem }, user, config.resourceLimits)
  if (oversize !== undefined) return refuse(`The build is too large. ${oversize}`)
  return ok({ token, owner: entitlements.nameOf(requester), user, source, command, env, memMb: mem })
}

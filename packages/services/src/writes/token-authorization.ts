import type { Entitlements } from '../access/entitlements.ts'
import { isPermitted, mayChangeToken, roleTowards, roleTowardsToken } from '../access/permissions.ts'
import type { ServicesConfig } from '../config.ts'
import { TOKEN_KEYS } from '../keys/key-table.ts'
import type { TokenError, TokenRecord } from '../model/token.ts'
import { refuseNamespaceUser } from '../tokens/object-token.ts'
import { tokenError } from '../tokens/token-name.ts'
import { canonicalJson, type JsonObject, ownValue } from '../values/json.ts'

export interface TokenAuthorizationInput {
  readonly token: string
  /** The stored token; undefined when there is none or it is deleted. */
  readonly live: TokenRecord | undefined
  /** The editable part of the token as it would be stored, including the owner. */
  readonly edited: JsonObject
  readonly owner: string
  readonly isAdminMode: boolean
  readonly ifMatch?: string | undefined
  /** The uid of the Kubernetes object from which the write comes. */
  readonly objectUid?: string
  /** The requester's principal. */
  readonly requester: string
  readonly countLiveTokens: (owner: string) => number
  readonly entitlements: Entitlements
  readonly config: ServicesConfig
}

/** Returns an error unless the requester may write this token. */
export function authorizeTokenPost(input: TokenAuthorizationInput): TokenError | undefined {
  const reserved = input.objectUid === undefined ? refuseNamespaceUser(input.token, input.edited) : undefined
  if (reserved !== undefined) return reserved
  if (input.isAdminMode) return authorizeAdmin(input)
  const { token, owner, entitlements } = input
  const refusal = input.live === undefined ? authorizeNew(input) : authorizeChange(input, input.live)
  if (refusal !== undefined) return refusal
  const runAsUser = concreteRunAsUser(input)
  if (runAsUser === undefined) return undefined
  // An object runs as its owner, the user of its namespace, whom the entitlements for logins do not know.
  if (input.objectUid === undefined && !entitlements.mayRunAs(owner, runAsUser))
    return tokenError(403, `Owner '${owner}' cannot run as user '${runAsUser}'`, { token })
  const { live, requester } = input
  const isEditor = live !== undefined && !isPermitted('hand-over', roleTowardsToken(requester, live, entitlements))
  const mayKeep = isEditor || entitlements.mayRunAs(requester, runAsUser)
  // Check `run-as-user` again if it or the owner changes, so that the old owner's commands cannot run as the new owner.
  const keepsUsers = live?.owner === owner && live['run-as-user'] === runAsUser
  return keepsUsers && mayKeep ? undefined : findForeignRunAsUser(input)
}

function authorizeAdmin({ token, live, ifMatch, requester, entitlements }: TokenAuthorizationInput) {
  if (!isPermitted('administrator', roleTowards(requester, undefined, entitlements))) {
    return tokenError(403, 'Cannot administer token', { 'authenticated-user': entitlements.nameOf(requester), token })
  }
  if (live === undefined || ifMatch !== undefined) return undefined
  return tokenError(400, 'Must specify if-match header for admin mode token updates', { token })
}

function authorizeNew(input: TokenAuthorizationInput): TokenError | undefined {
  const { token, owner, requester, entitlements, config } = input
  if (!entitlements.mayChooseUser(requester, owner)) {
    return tokenError(403, `Cannot create token as provided owner: ${owner}`, detailsOfChoice(input))
  }
  const foreign = findForeignRunAsUser(input)
  if (foreign !== undefined) return foreign
  const limit = config.token.liveTokensPerOwnerMax
  if (input.countLiveTokens(owner) < limit) return undefined
  return tokenError(
    403,
    `You have reached the limit of number of tokens allowed. ${owner} owns ${limit} tokens; delete one first, or ` +
      'ask an administrator to raise token-config.limit-per-owner.',
    { limit, owner, token },
  )
}

/** `hosts` is among these keys because a path prefix can take requests away from the owner's other tokens. */
const NOT_FOR_EDITORS = TOKEN_KEYS.filter(key => key.isOwnerOnly).map(key => key.name)

/** Returns an error that names the owner if the requester may change nothing in the token. */
export function refuseStranger(
  { token, requester, entitlements }: Pick<TokenAuthorizationInput, 'token' | 'requester' | 'entitlements'>,
  live: TokenRecord,
): TokenError | undefined {
  if (mayChangeToken(requester, live, entitlements)) return undefined
  return tokenError(
    403,
    `Cannot update token (${token} is owned by ${live.owner}; its owner, its editor and administrators may change it)`,
    { 'authenticated-user': entitlements.nameOf(requester), owner: live.owner, token },
  )
}

function authorizeChange(input: TokenAuthorizationInput, live: TokenRecord): TokenError | undefined {
  const { token, requester, entitlements } = input
  const role = roleTowardsToken(requester, live, entitlements)
  if (isPermitted('hand-over', role)) return refuseGivenLinks(input)
  const refusal = refuseStranger(input, live)
  if (refusal !== undefined) return refusal
  const changed = NOT_FOR_EDITORS.find(
    key => !isEqual(ownValue(live as unknown as JsonObject, key), ownValue(input.edited, key)),
  )
  return changed === undefined
    ? undefined
    : tokenError(403, `Not allowed to edit parameter ${changed}`, {
        'authenticated-user': entitlements.nameOf(requester),
        token,
      })
}

/** Links call in the owner's name, so the former owner's command would reach the new owner's private services. */
function refuseGivenLinks(input: TokenAuthorizationInput): TokenError | undefined {
  const { token, edited, owner, requester, entitlements } = input
  const hasLinks = Object.keys(ownValue(edited, 'links') ?? {}).length > 0
  if (!hasLinks || entitlements.mayManageToken(requester, owner)) return undefined
  return tokenError(
    403,
    `Cannot give ${token} to ${owner} with links, because they would call in that user's name. Remove links first; the new owner can add them again.`,
    { 'authenticated-user': entitlements.nameOf(requester), token },
  )
}

function findForeignRunAsUser(input: TokenAuthorizationInput): TokenError | undefined {
  const { requester, entitlements } = input
  const runAsUser = concreteRunAsUser(input)
  if (runAsUser === undefined || entitlements.mayChooseUser(requester, runAsUser)) return undefined
  const user = entitlements.nameOf(requester)
  return tokenError(403, `Authenticated user '${user}' cannot run as user '${runAsUser}'`, detailsOfChoice(input))
}

const ADMINISTRATOR_ADVICE =
  'To write a token for another user, send update-mode=admin, or set entitlement-config.simple.administrators-act-for-others.'

function detailsOfChoice({ token, requester, entitlements }: TokenAuthorizationInput): JsonObject {
  const advice = entitlements.mayAdminister(requester) ? { advice: ADMINISTRATOR_ADVICE } : {}
  return { ...advice, 'authenticated-user': entitlements.nameOf(requester), token }
}

function isEqual(before: unknown, after: unknown): boolean {
  return canonicalJson(before ?? null) === canonicalJson(after ?? null)
}

function concreteRunAsUser({ edited }: TokenAuthorizationInput): string | undefined {
  const runAsUser = ownValue(edited, 'run-as-user')
  return typeof runAsUser === 'string' && runAsUser !== '*' ? runAsUser : undefined
}

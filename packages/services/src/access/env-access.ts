import { ENV_OWNER_VARIABLE } from '../description/private-service.ts'
import type { PreviousToken } from '../model/token.ts'
import type { DescriptionSource } from '../tokens/discovery.ts'
import { isJsonObject, type JsonObject, ownValue } from '../values/json.ts'
import type { Entitlements } from './entitlements.ts'
import { isPermitted, roleTowards, roleTowardsToken } from './permissions.ts'

/** The parameters that determine which program runs, and in which environment. */
export const WHAT_RUNS: readonly string[] = ['cmd', 'cmd-type', 'env', 'image', 'profile', 'release', 'scheduler']
/**
 * Parameters that give a pod credentials. Like `env`, they are withheld from a service that may not get the token's
 * secrets.
 */
const POD_CREDENTIALS = ['config-maps', 'pod-template', 'secrets', 'service-account'] as const
/**
 * The parameters that change what a pod runs or on which Kubernetes node. Setting one to an empty value also counts as
 * a change, because that replaces the token's value.
 */
export const WHAT_PODS_RUN: readonly string[] = [...POD_CREDENTIALS, 'node-selector', 'tolerations']

/** The parameters that a request sets in its own headers. */
export interface SourceHeaders {
  readonly parameters: JsonObject
  readonly params: JsonObject
}

/** The user who requests a service, and the user that the service would run as. */
export interface Recipient {
  readonly requester: string | undefined
  readonly runAsUser: unknown
  readonly entitlements: Entitlements
}

/** Returns true if a user may read the values of a token's variables. Anyone who can change its command may. */
export function mayReadTokenEnv(
  subject: string | undefined,
  token: PreviousToken & { readonly owner?: string },
  entitlements: Entitlements,
): boolean {
  if (subject === undefined) return false
  if (isPermitted('read-env', roleTowardsToken(subject, token, entitlements))) return true
  // The run-as user can read the variables inside the service anyway.
  return token['run-as-user'] === entitlements.nameOf(subject)
}

/** Returns true if a user may inspect a service, that is, read its variables and the output of its instances. */
export function mayInspect(
  subject: string | undefined,
  description: PreviousToken,
  entitlements: Entitlements,
): boolean {
  const runAsUser = description['run-as-user']
  if (subject === undefined || runAsUser === undefined) return false
  return [runAsUser, ...envOwnersOf(description)].every(user =>
    isPermitted('inspect', roleTowards(subject, user, entitlements)),
  )
}

/**
 * Removes the `env` and pod credentials of every source that must not share its secrets with this service. Values set
 * by headers are kept.
 *
 * @param merged the parameters of all sources and of the headers
 */
export function withholdSecrets(
  merged: Readonly<Record<string, unknown>>,
  { sources, headers }: { readonly sources: readonly DescriptionSource[]; readonly headers: SourceHeaders },
  recipient: Recipient,
): Record<string, unknown> {
  const giving = sources
    .filter(source => givesSecrets(source, isOverridden(source, sources, headers, recipient.entitlements), recipient))
    .map(({ description }) => description)
  const given = { ...merged }
  for (const name of ['env', ...POD_CREDENTIALS] as const) {
    if (Object.hasOwn(headers.parameters, name)) continue
    const values = giving.map(description => description[name]).filter(value => value !== undefined)
    if (values.length === 0) delete given[name]
    else given[name] = name === 'env' ? Object.assign({}, ...values) : values.at(-1)
  }
  return given
}

/**
 * Returns false if the service would get a release from a source that must not share its secrets with it. Uploaded code
 * is as confidential as `env`, and another command or run-as user could read it.
 */
export function mayUseRelease(
  { sources, headers }: { readonly sources: readonly DescriptionSource[]; readonly headers: SourceHeaders },
  recipient: Recipient,
): boolean {
  const source = sources.findLast(({ description }) => description.release !== undefined)
  if (source === undefined) return true
  return givesSecrets(source, isOverridden(source, sources, headers, recipient.entitlements), recipient)
}

/**
 * Returns true if the service may receive the secrets of this source (a token, or a service named by its id). Secrets
 * are meant for the command and the run-as user that their owner chose. Only the owner may use them with another run-as
 * user.
 */
function givesSecrets(source: DescriptionSource, isOverridden: boolean, recipient: Recipient): boolean {
  const { requester, runAsUser, entitlements } = recipient
  const named = source.description['run-as-user'] ?? '*'
  const isSameAccount = named === '*' || named === runAsUser
  if (requester === undefined || !mayReadSource(requester, source, entitlements))
    return isSameAccount && !isOverridden && envOwnersOf(source.description).length === 0
  if (isSameAccount) return true
  const isOwnAccount = typeof runAsUser === 'string' && entitlements.mayChooseUser(requester, runAsUser)
  return isOwnAccount && actsAsOwner(requester, source, entitlements)
}

/**
 * Returns true if a user owns this source. An administrator who acts for others, such as the user in `one-user` mode,
 * counts as its owner.
 */
export function actsAsOwner(
  subject: string | undefined,
  source: DescriptionSource,
  entitlements: Entitlements,
): boolean {
  const owner = ownerOf(source)
  return subject !== undefined && owner !== undefined && entitlements.mayChooseUser(subject, owner)
}

/**
 * Returns the key whose value a user would get by running this source under their own account, although its owner has
 * not chosen to share it. Returns undefined if it has no such key, or the user may read it anyway.
 */
export function findUnsharedKey(
  subject: string | undefined,
  source: DescriptionSource,
  entitlements: Entitlements,
): string | undefined {
  const { description } = source
  if (description['run-as-user'] !== undefined || mayReadSource(subject, source, entitlements)) return undefined
  return (['env', 'release', ...POD_CREDENTIALS] as const).find(key => Object.keys(description[key] ?? {}).length > 0)
}

/** Returns true if a user may read the values of a source's variables. The services of its owner count as that owner. */
function mayReadSource(
  subject: string | undefined,
  { description, owner }: DescriptionSource,
  entitlements: Entitlements,
): boolean {
  return owner === undefined
    ? mayInspect(subject, description, entitlements)
    : actsAsOwner(subject, { description, owner }, entitlements) ||
        mayReadTokenEnv(subject, { ...description, owner }, entitlements)
}

function isOverridden(
  source: DescriptionSource,
  sources: readonly DescriptionSource[],
  headers: SourceHeaders,
  entitlements: Entitlements,
): boolean {
  if (decides(headers.parameters)) return true
  // A header that sets a variable from `allowed-params` does not count as changing the program, since the owner allows
  // it.
  const allowed = source.description['allowed-params'] ?? []
  if (Object.keys(headers.params).some(name => !allowed.includes(name))) return true
  return sources.some(other => decides(other.description as JsonObject) && !hasSameAuthor(source, other, entitlements))
}

/**
 * Returns true if the token `other` was written only by users who already know the secrets of `source`. Having the same
 * `owner` does not prove that, because a user can write a token and then give it to anybody. A source that is a service
 * id fails the check, because the id does not say who wrote the description.
 */
function hasSameAuthor(source: DescriptionSource, other: DescriptionSource, entitlements: Entitlements): boolean {
  if (other === source) return true
  if (other.owner === undefined || other.owner !== ownerOf(source)) return false
  return [other.description.editor, other.description['last-update-user']].every(
    writer =>
      writer === undefined ||
      writer === source.description['last-update-user'] ||
      mayReadSource(writer, source, entitlements),
  )
}

function decides(description: JsonObject): boolean {
  if (WHAT_PODS_RUN.some(name => ownValue(description, name) !== undefined)) return true
  return WHAT_RUNS.some(name => {
    const value = ownValue(description, name)
    return value !== undefined && !(isJsonObject(value) && Object.keys(value).length === 0)
  })
}

function ownerOf({ description, owner }: DescriptionSource): string | undefined {
  return owner ?? description['run-as-user']
}

/** Lists the users, other than the run-as user, who own variables of this service. */
export function envOwnersOf({ env }: PreviousToken): readonly string[] {
  const owners = env?.[ENV_OWNER_VARIABLE]
  return owners === undefined ? [] : owners.split(',')
}

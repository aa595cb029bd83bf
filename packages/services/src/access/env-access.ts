import type { ServiceDescription } from '../description/description.ts'
import type { PreviousToken } from '../tokens/token.ts'
import { isJsonObject, type JsonObject, ownValue } from '../values/json.ts'
import type { Entitlements } from './entitlements.ts'
import { isPermitted, roleTowards, roleTowardsToken } from './permissions.ts'

/**
 * Names the owner of a service's variables if it runs as another user. That other user cannot read them. Waiter sets
 * it; users cannot, since the name is reserved. Instances do not get it.
 */
export const ENV_OWNER_VARIABLE = 'WAITER_ENV_OWNER'

/** What decides which program runs, and how it finds its way. */
const WHAT_RUNS = ['cmd', 'cmd-type', 'env', 'image', 'profile', 'scheduler']
/** Parameters that give a pod credentials. They follow the same rule as `env`. */
const POD_CREDENTIALS = ['config-maps', 'pod-template', 'secrets', 'service-account'] as const
/** What changes a pod's program or its node. Even an empty value does, because it replaces the token's value. */
const WHAT_PODS_RUN = [...POD_CREDENTIALS, 'node-selector', 'tolerations']

/** One of the things that a request's description comes from. */
export interface DescriptionSource {
  /** A token as it is stored, or the core description of a service that is named by its id. */
  readonly description: PreviousToken
  /** Absent for a service. */
  readonly owner?: string | undefined
}

/** What a request says itself. */
export interface SourceHeaders {
  readonly parameters: JsonObject
  readonly params: JsonObject
}

/** The variables that a request gets from its sources. */
export interface GivenEnv {
  readonly env: Readonly<Record<string, string>> | undefined
  /** Whose variables are among them that the requester may not read. */
  readonly foreign: readonly ForeignEnv[]
}

interface ForeignEnv {
  readonly owner: string
  /** The source's run-as user, who may read them. If undefined, only the owner may. */
  readonly runAsUser: string | undefined
}

/** May a user read the values of a token's variables? Every user who can change its command may. */
export function mayReadTokenEnv(
  subject: string | undefined,
  token: PreviousToken & { readonly owner?: string },
  entitlements: Entitlements,
): boolean {
  if (subject === undefined) return false
  if (isPermitted('read-env', roleTowardsToken(subject, token, entitlements))) return true
  // This user sees them in the service anyway.
  return token['run-as-user'] === entitlements.nameOf(subject)
}

/** May a user look inside a service: the values of its variables, what its instances write? */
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
 * Merges the variables of all sources, later ones over earlier ones. Variables are meant for their owner's program. If
 * another source or the request decides what runs, they are included only for users who may read them.
 */
export function giveEnv(
  sources: readonly DescriptionSource[],
  headers: SourceHeaders,
  { requester, entitlements }: { readonly requester: string | undefined; readonly entitlements: Entitlements },
): GivenEnv {
  let env: Record<string, string> | undefined
  const foreign: ForeignEnv[] = []
  for (const source of sources) {
    const { description } = source
    if (description.env === undefined) continue
    const isReadable = mayRead(requester, source, entitlements)
    if (!isReadable && isOverridden(source, sources, headers)) continue
    const { [ENV_OWNER_VARIABLE]: _, ...variables } = description.env
    for (const owner of envOwnersOf(description)) foreign.push({ owner, runAsUser: undefined })
    const owner = authorOf(source)
    const runAsUser = description['run-as-user'] ?? '*'
    // An owner who lets users run the program as themselves gives them its variables.
    if (!isReadable && owner !== undefined && runAsUser !== '*') foreign.push({ owner, runAsUser })
    env = { ...env, ...variables }
  }
  return { env, foreign }
}

/** The merged sources, without the pod credentials of those that the requester overrides and may not read. */
export function withholdPodCredentials(
  { template, sources }: { readonly template: ServiceDescription; readonly sources: readonly DescriptionSource[] },
  headers: SourceHeaders,
  { requester, entitlements }: { readonly requester: string | undefined; readonly entitlements: Entitlements },
): ServiceDescription {
  const names = POD_CREDENTIALS.filter(name => template[name] !== undefined)
  if (names.length === 0) return template
  const giving = sources.filter(one => mayRead(requester, one, entitlements) || !isOverridden(one, sources, headers))
  const given: Record<string, unknown> = { ...template }
  for (const name of names) {
    given[name] = giving.findLast(({ description }) => description[name] !== undefined)?.description[name]
    if (given[name] === undefined) delete given[name]
  }
  return given
}

/** A service's description with a note of whose variables it has beside those of whom it runs as. */
export function noteEnvOwners(core: ServiceDescription, foreign: GivenEnv['foreign']): ServiceDescription {
  const owners = new Set(foreign.filter(one => one.runAsUser !== core['run-as-user']).map(one => one.owner))
  if (owners.size === 0) return core
  return { ...core, env: { ...core.env, [ENV_OWNER_VARIABLE]: [...owners].sort().join(',') } }
}

function mayRead(subject: string | undefined, { description, owner }: DescriptionSource, entitlements: Entitlements) {
  return owner === undefined
    ? mayInspect(subject, description, entitlements)
    : mayReadTokenEnv(subject, { ...description, owner }, entitlements)
}

function isOverridden(source: DescriptionSource, sources: readonly DescriptionSource[], headers: SourceHeaders) {
  if (decides(headers.parameters)) return true
  // Parameters that the owner allows are part of the owner's program.
  const allowed = source.description['allowed-params'] ?? []
  if (Object.keys(headers.params).some(name => !allowed.includes(name))) return true
  return sources.some(other => authorOf(other) !== authorOf(source) && decides(other.description as JsonObject))
}

function decides(description: JsonObject): boolean {
  if (WHAT_PODS_RUN.some(name => ownValue(description, name) !== undefined)) return true
  return WHAT_RUNS.some(name => {
    const value = ownValue(description, name)
    return value !== undefined && !(isJsonObject(value) && Object.keys(value).length === 0)
  })
}

function authorOf({ description, owner }: DescriptionSource): string | undefined {
  return owner ?? description['run-as-user']
}

/** The other users whose variables a service has. */
export function envOwnersOf({ env }: PreviousToken): readonly string[] {
  const owners = env?.[ENV_OWNER_VARIABLE]
  return owners === undefined ? [] : owners.split(',')
}

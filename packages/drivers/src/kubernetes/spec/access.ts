import {
  computeEffectiveDescription,
  computeServiceId,
  type EffectiveDescription,
  envOwnersOf,
  type GrantKind,
  inspectPodParameters,
  isVolumeClaimName,
  namespaceOfUser,
  type ObjectName,
  objectNameOf,
  type PodFieldsConfig,
  privateIdentityOf,
  type ServiceDefinition,
  type ServicesConfig,
} from '@waiter/services'
import { OBJECT_GRANTS } from '@waiter/services/objects'
import { ALL_NAMESPACES } from '../api/paths.ts'
import { DNS_LABEL, isOwnSecretName } from './names.ts'

/**
 * An access rule for services that run as one of `users`. It applies in `namespaces`, or in the default namespace if
 * that is absent. A name may end with `*` and may contain `{user}`.
 */
export type AccessRule = { readonly users: readonly string[] } & {
  readonly [Kind in GrantKind | 'namespaces']?: readonly string[] | undefined
}

export interface AccessPolicy {
  /** The default namespace, in which every user may run pods. */
  readonly namespace: string
  readonly access: readonly AccessRule[]
  /** The namespaces whose WaiterToken objects become tokens. If absent, there are none. */
  readonly objectNamespaces?: readonly string[]
}

export interface AdoptionPolicy extends AccessPolicy {
  /** The configuration that defines profiles (named sets of service defaults), which may set a service's namespace. */
  readonly servicesConfig: ServicesConfig
}

/** The rule that every object has in its own namespace. */
const OBJECT_RULE: AccessRule = { users: [], ...Object.fromEntries(OBJECT_GRANTS.map(kind => [kind, ['*']])) }

const USER = '{user}'
const DENIALS_SHOWN_MAX = 10
const HOW_TO_GRANT =
  "An administrator can grant it in scheduler-config.kubernetes.access, or in the Helm chart's value access."

export function namespaceOf(effective: EffectiveDescription, policy: AccessPolicy): string {
  // The namespace `*` means the run-as-user. Routers resolve it in tokens, but not in profiles.
  return effective.namespace === '*' ? effective['run-as-user'] : (effective.namespace ?? policy.namespace)
}

/** Returns the reason why a service may not run, or undefined if it may. */
export function findDenial(
  effective: EffectiveDescription,
  policy: AccessPolicy & PodFieldsConfig,
): string | undefined {
  const user = effective['run-as-user']
  const namespace = namespaceOf(effective, policy)
  if (!DNS_LABEL.test(namespace))
    return `${namespace} is not a valid namespace: use at most 63 lower-case letters, digits and dashes.`
  const rules = findRules(effective, namespace, policy)
  if (rules.length === 0 && namespaceOfUser(user) !== undefined)
    return `Only objects may run as ${user}, and only while scheduler-config.kubernetes.object-namespaces has their namespace.`
  if (namespace !== policy.namespace) {
    if (rules.length === 0) return `User ${user} may not use namespace ${namespace}. ${HOW_TO_GRANT}`
    // A service with environment variables from another user's token may run only in the default namespace. Elsewhere
    // its run-as-user might be able to read those variables from the pod with kubectl.
    if (envOwnersOf(effective).length > 0)
      return `This service has the env of another user's token, so it cannot run in namespace ${namespace}. Use the token unchanged, or create your own.`
  }
  const { problems, grants } = inspectPodParameters(effective, policy)
  if (problems.length > 0) return problems[0]
  const own = grants.find(({ kind, name }) => kind === 'secrets' && isOwnSecretName(name))
  if (own !== undefined) return `The Secret ${own.name} holds the secrets of a token. No pod parameter may name it.`
  const data = grants.find(({ kind, name }) => kind === 'volume-claims' && isVolumeClaimName(name))
  if (data !== undefined) return `The claim ${data.name} holds the data of a token. No pod parameter may name it.`
  const denied = grants.filter(({ kind, name }) => !rules.some(rule => matches(rule[kind] ?? [], name, user)))
  if (denied.length === 0) return undefined
  const names = [...new Set(denied.map(({ kind, name }) => `${kind}/${name}`))].slice(0, DENIALS_SHOWN_MAX)
  return `User ${user} may not use ${names.join(', ')} in namespace ${namespace}. ${HOW_TO_GRANT}`
}

/**
 * Whether a ReplicaSet in this namespace may run the service that it claims to run. Without this check, a team could
 * create a ReplicaSet in its own namespace that poses as another team's service and receives its requests.
 */
export function belongsIn(
  namespace: string,
  { id, core, effective: stored }: ServiceDefinition,
  policy: AdoptionPolicy,
): boolean {
  if (namespace === policy.namespace) return true
  // Recompute the effective description (with defaults applied) from the core description. The stored effective
  // description could be forged, whereas `core` can be verified, because the service id contains its hash.
  const effective = computeEffectiveDescription(core, policy.servicesConfig)
  return (
    id.endsWith(computeServiceId(core, '')) &&
    namespaceOf(effective, policy) === namespace &&
    // Check the stored description too: a deleted ReplicaSet is recreated from it, and must keep its user and
    // namespace.
    stored['run-as-user'] === effective['run-as-user'] &&
    namespaceOf(stored, policy) === namespace &&
    findRules(effective, namespace, policy).length > 0
  )
}

/** Whether any user may run pods in this namespace. A cluster-wide watch also reports the pods of other namespaces. */
export function allowsNamespace(namespace: string, policy: AccessPolicy): boolean {
  if (namespace === policy.namespace || policy.objectNamespaces?.includes(namespace)) return true
  // A user whose name fits a pattern is named in the namespace, beginning where the pattern has `{user}`.
  const listPossibleUsers = (pattern: string): readonly string[] =>
    Array.from(namespace, (_, last) => namespace.slice(pattern.indexOf(USER), last + 1))
  return policy.access.some(({ users, namespaces = [] }) =>
    (users.includes('*') ? namespaces.flatMap(listPossibleUsers) : users).some(user =>
      matches(namespaces, namespace, user),
    ),
  )
}

/**
 * Lists the namespaces to watch. Literal names are watched individually, which needs only Roles. A pattern requires a
 * cluster-wide watch.
 */
export function listWatchedNamespaces({ namespace, access, objectNamespaces = [] }: AccessPolicy): readonly string[] {
  const names = new Set([namespace, ...objectNamespaces, ...access.flatMap(rule => rule.namespaces ?? [])])
  return [...names].every(name => DNS_LABEL.test(name)) ? [...names] : [ALL_NAMESPACES]
}

/** Returns the object that a service belongs to. No request can forge this, because it rests on a reserved variable. */
export function objectOfService(effective: EffectiveDescription): ObjectName | undefined {
  const identity = privateIdentityOf(effective)
  return identity?.owner === effective['run-as-user'] ? objectNameOf(identity.token, identity.owner) : undefined
}

function findRules(effective: EffectiveDescription, namespace: string, policy: AccessPolicy): readonly AccessRule[] {
  const user = effective['run-as-user']
  const rules = policy.access.filter(
    ({ users, namespaces = [policy.namespace] }) =>
      (users.includes('*') || users.includes(user)) && matches(namespaces, namespace, user),
  )
  if (namespaceOfUser(user) === undefined) return rules
  const isAtHome = objectOfService(effective)?.namespace === namespace && policy.objectNamespaces?.includes(namespace)
  return isAtHome ? [OBJECT_RULE, ...rules] : []
}

function matches(patterns: readonly string[], name: string, user: string): boolean {
  return patterns.some(pattern => {
    // Substitute `{user}` only if the user name is a plain DNS label. With a dot or a star in the name, the expanded
    // pattern could match resources of other users.
    if (pattern.includes(USER) && !DNS_LABEL.test(user)) return false
    const expanded = pattern.replaceAll(USER, user)
    return expanded.endsWith('*') ? name.startsWith(expanded.slice(0, -1)) : name === expanded
  })
}

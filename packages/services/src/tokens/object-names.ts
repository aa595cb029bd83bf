/** The names of the custom resource whose objects are tokens. */
export const OBJECT_GROUP = 'waiter.internal'
export const OBJECT_VERSION = 'v1alpha1'
export const OBJECT_API_VERSION: string = `${OBJECT_GROUP}/${OBJECT_VERSION}`
export const OBJECT_KIND = 'WaiterToken'
export const OBJECT_PLURAL = 'waitertokens'

/**
 * The names that an object may have. A token name begins with a letter. A dot would let an object choose a host name
 * outside of its namespace's domain.
 */
export const OBJECT_NAME: RegExp = /^[a-z]([a-z0-9-]{0,61}[a-z0-9])?$/

/** No release has accepted a name with a space from an identity provider or a trusted header. */
const USER_PREFIX = 'namespace '

export interface ObjectName {
  readonly namespace: string
  readonly name: string
}

/** The namespaces from which one platform reads objects. The leader stores it for routers, and for the next leader. */
export interface NamespacesRecord {
  readonly all: readonly string[]
  /** Those that have the label of `object-namespace-selector`. */
  readonly selected: readonly string[]
}

/** Returns the user who owns the tokens of a namespace's objects, and as whom they run. No login has such a name. */
export function namespaceUser(namespace: string): string {
  return USER_PREFIX + namespace
}

/** Returns the namespace that a user stands for, or undefined for an ordinary user. */
export function namespaceOfUser(user: unknown): string | undefined {
  return typeof user === 'string' && user.startsWith(USER_PREFIX) ? user.slice(USER_PREFIX.length) : undefined
}

export function objectTokenName({ namespace, name }: ObjectName): string {
  return `${name}.${namespace}`
}

/** Returns the object for which a token of this name and owner would stand. */
export function objectNameOf(token: string, owner: string | undefined): ObjectName | undefined {
  const namespace = namespaceOfUser(owner)
  if (namespace === undefined || !token.endsWith(`.${namespace}`)) return undefined
  return { namespace, name: token.slice(0, -namespace.length - 1) }
}

/** Names an object in a message: `WaiterToken team/shop`. */
export function describeObject({ namespace, name }: ObjectName): string {
  return `${OBJECT_KIND} ${namespace}/${name}`
}

import { apiVersionOf, NAMESPACES, RESOURCES, type Resource } from '../resources.ts'

/** The target of a path: a collection, an object or a subresource. */
export interface Target {
  readonly resource: Resource
  /** Empty for all namespaces, or for a cluster-scoped kind. */
  readonly namespace: string
  /** The object's name. Empty if the target is the collection. */
  readonly name: string
  /** The subresource, such as `status` or `log`. Empty for the object itself. */
  readonly subresource: string
}

/** Parses an API path. Returns undefined if the fake server does not serve it. */
export function parsePath(pathname: string): Target | undefined {
  const steps = pathname.split('/').slice(1).map(decodeURIComponent)
  const apiVersion = steps[0] === 'api' ? steps[1] : steps[0] === 'apis' ? `${steps[1]}/${steps[2]}` : undefined
  if (apiVersion === undefined) return undefined
  const rest = steps.slice(steps[0] === 'api' ? 2 : 3)
  const isBelowNamespace = rest[0] === 'namespaces' && rest.length > 2 && !NAMESPACE_SUBRESOURCES.has(rest[2] as string)
  const namespace = isBelowNamespace ? (rest[1] as string) : ''
  const [plural, name = '', subresource = '', ...more] = isBelowNamespace ? rest.slice(2) : rest
  if (more.length > 0) return undefined
  const resource = RESOURCES.find(one => one.plural === plural && apiVersionOf(one) === apiVersion)
  if (resource === undefined || (isBelowNamespace && !resource.isNamespaced)) return undefined
  // A namespaced object can be addressed only through its namespace.
  if (name !== '' && resource.isNamespaced && namespace === '') return undefined
  return { resource, namespace: resource === NAMESPACES ? '' : namespace, name, subresource }
}

const NAMESPACE_SUBRESOURCES: ReadonlySet<string> = new Set(['status', 'finalize'])

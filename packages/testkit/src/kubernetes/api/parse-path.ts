import { apiVersionOf, NAMESPACES, RESOURCES, type Resource } from '../resources.ts'

/** The target of a path: a collection, an object or a subresource. */
export interface Target {
  readonly resource: Resource
  /** Empty: all namespaces, or a kind that is in none. */
  readonly namespace: string
  /** Empty: the collection. */
  readonly name: string
  /** `scale`, `status`, `log` …; empty: the object itself. */
  readonly subresource: string
}

/** Undefined: the path names nothing that the double serves. */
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
  // Objects of a namespaced kind have addresses only below their namespace.
  if (name !== '' && resource.isNamespaced && namespace === '') return undefined
  return { resource, namespace: resource === NAMESPACES ? '' : namespace, name, subresource }
}

const NAMESPACE_SUBRESOURCES: ReadonlySet<string> = new Set(['status', 'finalize'])

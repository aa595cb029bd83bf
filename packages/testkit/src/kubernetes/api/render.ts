import type { KubeObject } from '../objects.ts'
import { apiVersionOf, type Resource } from '../resources.ts'

const bodies = new WeakMap<KubeObject, string>()

/** Renders an object as JSON. The text is cached per version, and shared by all lists and watches. */
export function renderObject(object: KubeObject): string {
  const rest = renderBody(object)
  const head = `{"kind":${JSON.stringify(object.kind)},"apiVersion":${JSON.stringify(object.apiVersion)}`
  return rest === '{}' ? `${head}}` : `${head},${rest.slice(1)}`
}

export interface ListPage {
  readonly resourceVersion: string
  readonly continue?: string
}

/** Renders a list as JSON. As in Kubernetes, the items omit their `kind` and `apiVersion`. */
export function renderList(resource: Resource, page: ListPage, objects: readonly KubeObject[]): string {
  const head = { kind: `${resource.kind}List`, apiVersion: apiVersionOf(resource), metadata: page }
  return `${JSON.stringify(head).slice(0, -1)},"items":[${objects.map(renderBody).join(',')}]}`
}

function renderBody(object: KubeObject): string {
  const known = bodies.get(object)
  if (known !== undefined) return known
  const { kind: _kind, apiVersion: _apiVersion, ...rest } = object
  const text = JSON.stringify(rest)
  bodies.set(object, text)
  return text
}

import { BoundedMap } from '@waiter/base'
import { keyOf, type ObjectStore } from '../object-store.ts'
import type { KubeObject } from '../objects.ts'
import type { Resource } from '../resources.ts'
import { parseSelectors } from '../selectors.ts'
import { expired, notFound } from '../status-error.ts'
import type { Target } from './parse-path.ts'
import { renderList, renderObject } from './render.ts'

/** The items that a paginated list (one with a `limit`) has not returned yet. */
interface Rest {
  readonly version: number
  readonly objects: readonly KubeObject[]
}

const RESTS_MAX = 100

/** Implements the verbs `get` and `list`. */
export class Reads {
  readonly #store: ObjectStore
  readonly #rests = new BoundedMap<string, Rest>(RESTS_MAX)
  #lastRest = 0

  constructor(store: ObjectStore) {
    this.#store = store
  }

  get({ resource, namespace, name }: Target): string {
    const object = this.#store.get(resource, namespace, name)
    if (object === undefined) throw notFound(resource, name)
    return renderObject(object)
  }

  list({ resource, namespace }: Target, query: URLSearchParams): string {
    const limit = Number(query.get('limit') ?? 0)
    const token = query.get('continue')
    if (token !== null && token !== '') return this.#page(resource, this.#resume(token), limit)
    const objects = this.#store.list(resource, namespace).filter(parseSelectors(query)).sort(compareKeys)
    return this.#page(resource, { version: this.#store.version, objects }, limit)
  }

  /** Invalidates all continue tokens of paginated lists. */
  forgetPages(): void {
    this.#rests.clear()
  }

  #page(resource: Resource, { version, objects }: Rest, limit: number): string {
    if (limit <= 0 || objects.length <= limit)
      return renderList(resource, { resourceVersion: String(version) }, objects)
    const token = Buffer.from(`{"v":"meta.k8s.io/v1","rest":${++this.#lastRest}}`).toString('base64url')
    this.#rests.set(token, { version, objects: objects.slice(limit) })
    return renderList(resource, { resourceVersion: String(version), continue: token }, objects.slice(0, limit))
  }

  #resume(token: string): Rest {
    const rest = this.#rests.get(token)
    if (rest !== undefined) return rest
    throw expired(
      'The provided continue parameter is too old to display a consistent list result. You can start a new list without the continue parameter.',
    )
  }
}

function keyFor({ metadata }: KubeObject): string {
  return keyOf(metadata.namespace ?? '', metadata.name)
}

function compareKeys(a: KubeObject, b: KubeObject): number {
  const [left, right] = [keyFor(a), keyFor(b)]
  return left < right ? -1 : left > right ? 1 : 0
}

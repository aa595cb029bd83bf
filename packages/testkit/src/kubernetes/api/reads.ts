import { BoundedMap, type Clock } from '@waiter/base'
import { keyOf, type ObjectStore } from '../object-store.ts'
import type { KubeObject, ReplicaSet } from '../objects.ts'
import type { Resource } from '../resources.ts'
import { type ObjectTest, parseFieldSelector, parseLabelSelector } from '../selectors.ts'
import { badRequest, expired, notFound, StatusError } from '../status-error.ts'
import type { Target } from './parse-path.ts'
import { renderList, renderObject } from './render.ts'
import { readScale } from './scale.ts'

/** The items that a paginated list (one with a `limit`) has not returned yet. */
interface Rest {
  readonly version: number
  readonly objects: readonly KubeObject[]
}

const RESTS_MAX = 100
/** How long the server waits for a resource version that it has not reached yet. */
const FUTURE_VERSION_WAIT_MS = 3_000

/** Implements the verbs `get` and `list`. */
export class Reads {
  readonly #store: ObjectStore
  readonly #clock: Clock
  readonly #rests = new BoundedMap<string, Rest>(RESTS_MAX)
  #lastRest = 0

  constructor(store: ObjectStore, clock: Clock) {
    this.#store = store
    this.#clock = clock
  }

  get({ resource, namespace, name, subresource }: Target): string {
    const object = this.#store.get(resource, namespace, name)
    if (object === undefined) throw notFound(resource, name)
    return renderObject(subresource === 'scale' ? readScale(object as ReplicaSet) : object)
  }

  async list({ resource, namespace }: Target, query: URLSearchParams): Promise<string> {
    const matches = parseSelectors(query)
    const limit = Number(query.get('limit') ?? 0)
    const token = query.get('continue')
    if (token !== null && token !== '') return this.#page(resource, this.#resume(token), limit, false)
    const version = parseVersion(query.get('resourceVersion')) ?? 0
    if (version > this.#store.version) await this.#refuseFuture(version)
    const isExact = query.get('resourceVersionMatch') === 'Exact'
    const all = isExact ? this.#rewind(resource, namespace, version) : this.#store.list(resource, namespace)
    const objects = all.filter(matches).sort(compareKeys)
    const isFiltered = query.has('labelSelector') || query.has('fieldSelector')
    // With `resourceVersion=0` the response comes from the server's cache, which does not support pagination.
    const isFromCache = query.get('resourceVersion') === '0'
    const rest = { version: isExact ? version : this.#store.version, objects }
    return this.#page(resource, rest, isFromCache ? 0 : limit, isFiltered)
  }

  /** Invalidates all continue tokens of paginated lists. */
  forgetPages(): void {
    this.#rests.clear()
  }

  #page(resource: Resource, { version, objects }: Rest, limit: number, isFiltered: boolean): string {
    if (limit <= 0 || objects.length <= limit)
      return renderList(resource, { resourceVersion: String(version) }, objects)
    const token = Buffer.from(`{"v":"meta.k8s.io/v1","rest":${++this.#lastRest}}`).toString('base64url')
    this.#rests.set(token, { version, objects: objects.slice(limit) })
    const page = {
      resourceVersion: String(version),
      continue: token,
      // As in Kubernetes, omit `remainingItemCount` if the list is filtered by a selector.
      ...(isFiltered ? {} : { remainingItemCount: objects.length - limit }),
    }
    return renderList(resource, page, objects.slice(0, limit))
  }

  #resume(token: string): Rest {
    const rest = this.#rests.get(token)
    if (rest !== undefined) return rest
    throw expired(
      'The provided continue parameter is too old to display a consistent list result. You can start a new list without the continue parameter.',
    )
  }

  /** Returns the objects as they were at an earlier resource version. */
  #rewind(resource: Resource, namespace: string, version: number): KubeObject[] {
    const events = this.#store.eventsAfter(resource, version)
    if ('oldest' in events) throw expired(`The resourceVersion for the provided list is too old.`)
    const objects = new Map(this.#store.list(resource).map(object => [keyFor(object), object]))
    for (const { object, previous } of [...events].reverse()) {
      if (previous === undefined) objects.delete(keyFor(object))
      else objects.set(keyFor(object), previous)
    }
    return [...objects.values()].filter(({ metadata }) => namespace === '' || metadata.namespace === namespace)
  }

  async #refuseFuture(version: number): Promise<void> {
    await new Promise<void>(resolve => void this.#clock.schedule(FUTURE_VERSION_WAIT_MS, resolve))
    if (version <= this.#store.version) return
    const message = `Too large resource version`
    throw new StatusError(504, 'Timeout', `Timeout: ${message}: ${version}, current: ${this.#store.version}`, {
      causes: [{ reason: 'ResourceVersionTooLarge', message }],
      retryAfterSeconds: 1,
    })
  }
}

function keyFor({ metadata }: KubeObject): string {
  return keyOf(metadata.namespace ?? '', metadata.name)
}

function compareKeys(a: KubeObject, b: KubeObject): number {
  const [left, right] = [keyFor(a), keyFor(b)]
  return left < right ? -1 : left > right ? 1 : 0
}

/** Parses the label and field selectors of a list or a watch into a predicate. */
export function parseSelectors(query: URLSearchParams): ObjectTest {
  const byLabels = parseLabelSelector(query.get('labelSelector') ?? '')
  const fields = query.get('fieldSelector') ?? ''
  if (fields === '') return byLabels
  const byFields = parseFieldSelector(fields)
  return object => byLabels(object) && byFields(object)
}

/** Parses a `resourceVersion`. Returns undefined if none was given. */
export function parseVersion(text: string | null): number | undefined {
  if (text === null || text === '') return undefined
  if (!/^\d+$/.test(text)) throw badRequest(`invalid resource version "${text}"`)
  return Number(text)
}

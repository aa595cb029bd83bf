import type { ServerResponse } from 'node:http'
import type { CancelTimer, Clock } from '@waiter/base'
import type { ObjectStore, StoreEvent } from '../object-store.ts'
import type { KubeObject } from '../objects.ts'
import { apiVersionOf, type Resource } from '../resources.ts'
import { type ObjectTest, parseSelectors } from '../selectors.ts'
import { expired, StatusError } from '../status-error.ts'
import type { Target } from './parse-path.ts'
import { renderObject } from './render.ts'

/** The default watch timeout. A real server ends a watch after 30 to 60 minutes if the client sets none. */
const TIMEOUT_SECS = 30 * 60
const BOOKMARK_EVERY_MS = 60_000
/** A final bookmark is sent this long before a watch ends. */
const BOOKMARK_BEFORE_END_MS = 2_000
/** A client whose unread data exceeds this limit is disconnected. */
const UNREAD_BYTES_MAX = 64 * 1024 * 1024

/** Manages the open watch streams. */
export class Watches {
  readonly #store: ObjectStore
  readonly #clock: Clock
  readonly #open = new Set<Watch>()

  constructor(store: ObjectStore, clock: Clock) {
    this.#store = store
    this.#clock = clock
    store.subscribe(event => {
      for (const watch of this.#open) watch.hear(event)
    })
  }

  get size(): number {
    return this.#open.size
  }

  /** Starts a watch in response to a request. The caller must not have sent any headers. */
  open({ resource, namespace, name }: Target, query: URLSearchParams, response: ServerResponse): void {
    const text = query.get('resourceVersion') ?? ''
    // Like the real server, reject a non-numeric `resourceVersion` with a plain 500, not with a 400 or an error event.
    if (!/^\d*$/.test(text))
      throw new StatusError(500, undefined, `strconv.ParseUint: parsing "${text}": invalid syntax`)
    const bySelectors = parseSelectors(query)
    const matches: ObjectTest = object =>
      (namespace === '' || object.metadata.namespace === namespace) &&
      (name === '' || object.metadata.name === name) &&
      bySelectors(object)
    response.writeHead(200, { 'content-type': 'application/json' })
    response.flushHeaders()
    const version = Number(text)
    const watch = new Watch(resource, matches, version, response)
    if (version === 0) {
      for (const object of this.#store.list(resource)) if (matches(object)) watch.send('ADDED', object)
      if (query.get('allowWatchBookmarks') === 'true') watch.bookmark(this.#store.version, true)
    } else {
      const missed = this.#store.eventsAfter(resource, version)
      if ('oldest' in missed) {
        watch.fail(expired(`too old resource version: ${version} (${missed.oldest})`))
        return
      }
      for (const event of missed) watch.hear(event)
    }
    this.#open.add(watch)
    const cancels = this.#schedule(watch, query)
    response.once('close', () => {
      this.#open.delete(watch)
      for (const cancel of cancels) cancel()
    })
  }

  /** Ends every watch with the error "too old resource version". */
  expireAll(): void {
    for (const watch of this.#open) watch.fail(expired(`too old resource version`))
  }

  endAll(): void {
    for (const watch of this.#open) watch.end()
  }

  /** Makes the open watches behave like half-open connections, which send nothing more and never end. */
  stallAll(): void {
    for (const watch of this.#open) watch.isStalled = true
    this.#open.clear()
  }

  bookmarkAll(): void {
    for (const watch of this.#open) watch.bookmark(this.#store.version, false)
  }

  #schedule(watch: Watch, query: URLSearchParams): CancelTimer[] {
    const timeoutMs = (Number(query.get('timeoutSeconds') ?? 0) || TIMEOUT_SECS) * 1_000
    const cancels: CancelTimer[] = [this.#clock.schedule(timeoutMs, () => watch.end())]
    if (query.get('allowWatchBookmarks') !== 'true') return cancels
    const bookmark = (): void => watch.bookmark(this.#store.version, false)
    let cancelNext: CancelTimer
    const next = (): void => {
      cancelNext = this.#clock.schedule(BOOKMARK_EVERY_MS, () => {
        bookmark()
        next()
      })
    }
    next()
    cancels.push(() => cancelNext())
    if (timeoutMs > BOOKMARK_BEFORE_END_MS)
      cancels.push(this.#clock.schedule(timeoutMs - BOOKMARK_BEFORE_END_MS, bookmark))
    return cancels
  }
}

class Watch {
  isStalled = false
  readonly #resource: Resource
  readonly #matches: ObjectTest
  readonly #response: ServerResponse
  /**
   * Only events after this resource version are sent. A watch that asks for a version that the store has not reached
   * yet therefore gets no events until then.
   */
  readonly #after: number

  constructor(resource: Resource, matches: ObjectTest, after: number, response: ServerResponse) {
    this.#resource = resource
    this.#matches = matches
    this.#after = after
    this.#response = response
  }

  hear({ type, resource, object, previous, version }: StoreEvent): void {
    if (resource !== this.#resource || version <= this.#after) return
    const isIn = this.#matches(object)
    const wasIn = previous !== undefined && this.#matches(previous)
    if (type === 'DELETED') {
      if (wasIn) this.send('DELETED', object)
    } else if (isIn) this.send(wasIn ? 'MODIFIED' : 'ADDED', object)
    else if (wasIn) this.send('DELETED', withVersion(previous, version))
  }

  send(type: string, object: KubeObject): void {
    this.#write(`{"type":"${type}","object":${renderObject(object)}}\n`)
  }

  bookmark(version: number, isInitial: boolean): void {
    if (version < this.#after) return
    const annotations = isInitial ? { annotations: { 'k8s.io/initial-events-end': 'true' } } : {}
    const object = {
      kind: this.#resource.kind,
      apiVersion: apiVersionOf(this.#resource),
      metadata: { resourceVersion: String(version), creationTimestamp: null, ...annotations },
    }
    this.#write(`${JSON.stringify({ type: 'BOOKMARK', object })}\n`)
  }

  fail({ status }: StatusError): void {
    this.#write(`${JSON.stringify({ type: 'ERROR', object: status })}\n`)
    this.end()
  }

  end(): void {
    if (!this.isStalled) this.#response.end()
  }

  #write(line: string): void {
    if (this.isStalled || this.#response.writableEnded) return
    this.#response.write(line)
    if (this.#response.writableLength > UNREAD_BYTES_MAX) this.#response.destroy()
  }
}

function withVersion(object: KubeObject, version: number): KubeObject {
  return { ...object, metadata: { ...object.metadata, resourceVersion: String(version) } }
}

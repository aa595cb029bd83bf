import { BoundedMap, type Millis } from '@waiter/base'
import { hasStatus } from '../api/api-error.ts'
import { ListAndWatch } from '../api/list-and-watch.ts'
import type { ApiContext } from '../context.ts'
import { type KnownObject, objectsPath, readObject, type WaiterToken } from './object-api.ts'

/** Further objects get neither a token nor a status until there is room. */
export const OBJECTS_PER_NAMESPACE_MAX = 2_000
export const OBJECTS_MAX = 100_000
/** The limit on remembered deletions. An older one is confirmed by a call to the API. */
const DELETIONS_MAX = 10_000

export interface ObjectCacheOptions extends ApiContext {
  /** Returns true if this platform has written the token. The limits do not apply to the object of such a token. */
  hasToken(token: string): boolean
  onChange(token: string): void
  onListed(namespace: string): void
}

interface Feed {
  readonly namespace: string
  readonly watch: ListAndWatch<WaiterToken>
  readonly end: AbortController
  /** The token of each object, and when the object was last reported, by uid. */
  readonly seen: Map<string, { readonly token: string; readonly atMs: Millis }>
  isListed: boolean
  hasProblem: boolean
  hasOverflow: boolean
}

/** Follows the objects of the listed namespaces. */
export class ObjectCache {
  readonly #options: ObjectCacheOptions
  readonly #feeds = new Map<string, Feed>()
  readonly #objects = new Map<string, KnownObject>()
  readonly #deletedUids = new BoundedMap<string, true>(DELETIONS_MAX)

  constructor(options: ObjectCacheOptions) {
    this.#options = options
  }

  find(token: string): KnownObject | undefined {
    return this.#objects.get(token)
  }

  tokens(): Iterable<string> {
    return this.#objects.keys()
  }

  tokensOf(namespace: string): readonly string[] {
    return Array.from(this.#feeds.get(namespace)?.seen.values() ?? [], ({ token }) => token)
  }

  /** Returns true if the namespace is followed, and a list of it has succeeded since the definition was installed. */
  isListed(namespace: string): boolean {
    return this.#feeds.get(namespace)?.isListed === true
  }

  /** Returns true if a watch has reported the deletion of this object. */
  wasDeleted(uid: string): boolean {
    return this.#deletedUids.has(uid)
  }

  /** Follows exactly these namespaces from now on. */
  follow(namespaces: readonly string[]): void {
    for (const [namespace, feed] of this.#feeds) {
      if (namespaces.includes(namespace)) continue
      feed.end.abort()
      this.#feeds.delete(namespace)
      for (const uid of feed.seen.keys()) this.#remove(feed, uid)
    }
    for (const namespace of namespaces) if (!this.#feeds.has(namespace)) this.#open(namespace)
  }

  /** Takes an object that a call has returned, without waiting for the watch. */
  learn(object: KnownObject): void {
    const feed = this.#feeds.get(object.namespace)
    if (feed !== undefined && !this.wasDeleted(object.uid)) this.#set(feed, object, false)
  }

  /** Call this when a namespace differs from what its watch has reported. */
  expectEvent(namespace: string): void {
    this.#feeds.get(namespace)?.watch.expectEvent()
  }

  /** Lists the namespaces again in which objects were ignored, if there is room now. */
  admitIgnored(): void {
    for (const feed of this.#feeds.values()) {
      if (!feed.hasOverflow || this.#isFull(feed)) continue
      feed.hasOverflow = false
      feed.watch.listAgain()
    }
  }

  #open(namespace: string): void {
    const { signal, onListed } = this.#options
    const watch = new ListAndWatch<WaiterToken>({
      ...this.#options,
      path: objectsPath(namespace),
      labelSelector: '',
      onChange: (object, listedAtMs) => this.#set(feed, readObject(namespace, object), listedAtMs !== undefined),
      onDeleted: uid => {
        this.#deletedUids.setNewest(uid, true)
        this.#remove(feed, uid)
      },
      onListed: listedAtMs => {
        for (const [uid, { atMs }] of feed.seen) if (atMs < listedAtMs) this.#remove(feed, uid)
        feed.isListed = true
        onListed(namespace)
      },
      onProblem: problem => this.#report(feed, problem),
    })
    const end = new AbortController()
    const feed: Feed = {
      namespace,
      watch,
      end,
      seen: new Map(),
      isListed: false,
      hasProblem: false,
      hasOverflow: false,
    }
    this.#feeds.set(namespace, feed)
    signal.addEventListener('abort', () => end.abort(), { signal: end.signal })
    if (!signal.aborted) void watch.run(end.signal)
  }

  #report(feed: Feed, problem: Error | null): void {
    const { log } = this.#options
    const { namespace, hasProblem } = feed
    feed.hasProblem = problem !== null
    if (problem === null) {
      if (hasProblem) log.info({ namespace }, 'the objects of a namespace can be read again')
      return
    }
    // A definition that is installed again has other objects, and the watch would not report the difference.
    if (hasStatus(problem, 404) && feed.isListed) {
      feed.isListed = false
      feed.watch.listAgain()
    }
    const advice = hasStatus(problem, 404) ? 'Install the CustomResourceDefinition waitertokens.' : undefined
    if (!hasProblem)
      log.warn({ err: problem, namespace, advice }, 'cannot read the objects of a namespace; their tokens stay')
  }

  /** @param isListed true if a list has the object. After a restore of etcd, its version may be lower than the known one. */
  #set(feed: Feed, object: KnownObject, isListed: boolean): void {
    const { clock, hasToken, onChange, log } = this.#options
    const { token, uid } = object
    const known = this.#objects.get(token)
    if (feed.end.signal.aborted) return
    if (known === undefined && this.#isFull(feed) && !hasToken(token)) {
      const limits = { namespace: feed.namespace, limit: OBJECTS_PER_NAMESPACE_MAX, totalLimit: OBJECTS_MAX }
      if (!feed.hasOverflow) log.warn(limits, 'there are too many objects; further ones are ignored')
      feed.hasOverflow = true
      return
    }
    if (!isListed && Number(object.resourceVersion) <= Number(known?.resourceVersion)) return
    if (known !== undefined) feed.seen.delete(known.uid)
    feed.seen.set(uid, { token, atMs: clock.nowMs() })
    this.#objects.set(token, object)
    if (known?.resourceVersion !== object.resourceVersion || known.uid !== uid) onChange(token)
  }

  #remove(feed: Feed, uid: string): void {
    const token = feed.seen.get(uid)?.token
    if (token === undefined) return
    feed.seen.delete(uid)
    this.#objects.delete(token)
    this.#options.onChange(token)
  }

  #isFull({ seen }: Feed): boolean {
    return seen.size >= OBJECTS_PER_NAMESPACE_MAX || this.#objects.size >= OBJECTS_MAX
  }
}

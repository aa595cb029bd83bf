import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { KubeObject, ObjectMeta } from './objects.ts'
import { RESOURCES, type Resource } from './resources.ts'
import { alreadyExists } from './status-error.ts'

/** One change, as watches report it. */
export interface StoreEvent {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED'
  readonly resource: Resource
  /** For a deleted object, this is its last state with the resource version of the deletion. */
  readonly object: KubeObject
  readonly previous: KubeObject | undefined
  readonly version: number
}

/** The fields that the creator of an object provides. The store adds the rest. */
export type NewObject<T extends KubeObject = KubeObject> = Omit<T, 'metadata'> & {
  readonly metadata: Partial<ObjectMeta>
}

/** This many events are kept for each kind, for watches that resume from an earlier version. */
const HISTORY_EVENTS_MAX = 20_000

interface Collection {
  readonly objects: Map<string, KubeObject>
  history: StoreEvent[]
  /** The oldest version from which a watch can resume without missing events. */
  floor: number
}

/**
 * Stores the cluster's objects under one shared resource version counter. Objects are immutable, so readers may keep
 * them.
 */
export class ObjectStore {
  readonly #collections = new Map<Resource, Collection>(
    RESOURCES.map(resource => [resource, { objects: new Map(), history: [], floor: 0 }]),
  )
  readonly #listeners = new Set<(event: StoreEvent) => void>()
  readonly #undelivered: StoreEvent[] = []
  readonly #now: () => number
  #version = 1

  constructor(now: () => number) {
    this.#now = now
  }

  get version(): number {
    return this.#version
  }

  get<T extends KubeObject = KubeObject>(resource: Resource, namespace: string, name: string): T | undefined {
    return this.#of(resource).objects.get(keyOf(namespace, name)) as T | undefined
  }

  /** Lists all objects of a kind, in creation order. */
  list<T extends KubeObject = KubeObject>(resource: Resource, namespace = ''): T[] {
    const objects = [...this.#of(resource).objects.values()] as T[]
    return namespace === '' ? objects : objects.filter(object => object.metadata.namespace === namespace)
  }

  create<T extends KubeObject>(resource: Resource, wish: NewObject<T>): T {
    const name = wish.metadata.name ?? `${wish.metadata.generateName ?? ''}${randomSuffix()}`
    const namespace = resource.isNamespaced ? (wish.metadata.namespace ?? 'default') : ''
    const key = keyOf(namespace, name)
    const collection = this.#of(resource)
    if (collection.objects.has(key)) throw alreadyExists(resource, name)
    this.#version += 1
    const object = {
      ...wish,
      metadata: {
        ...wish.metadata,
        name,
        ...(namespace === '' ? {} : { namespace }),
        uid: randomUUID(),
        resourceVersion: String(this.#version),
        creationTimestamp: timestamp(this.#now()),
      },
    } as unknown as T
    collection.objects.set(key, object)
    this.#tell({ type: 'ADDED', resource, object, previous: undefined, version: this.#version })
    return object
  }

  /** Replaces the object of the same name with `next`. As in Kubernetes, an unchanged object keeps its version. */
  replace<T extends KubeObject>(resource: Resource, next: T): T {
    const { name, namespace = '' } = next.metadata
    const collection = this.#of(resource)
    const key = keyOf(namespace, name)
    const previous = collection.objects.get(key)
    if (previous === undefined) throw new Error(`there is no ${resource.plural} ${key} to replace`)
    const unchanged = { ...next, metadata: { ...next.metadata, resourceVersion: previous.metadata.resourceVersion } }
    if (isDeepStrictEqual(unchanged, previous)) return previous as T
    this.#version += 1
    const object = { ...next, metadata: { ...next.metadata, resourceVersion: String(this.#version) } }
    collection.objects.set(key, object)
    this.#tell({ type: 'MODIFIED', resource, object, previous, version: this.#version })
    return object
  }

  remove(resource: Resource, object: KubeObject): void {
    const collection = this.#of(resource)
    const key = keyOf(object.metadata.namespace ?? '', object.metadata.name)
    const previous = collection.objects.get(key)
    if (previous === undefined || previous.metadata.uid !== object.metadata.uid) return
    collection.objects.delete(key)
    this.#version += 1
    const last = { ...previous, metadata: { ...previous.metadata, resourceVersion: String(this.#version) } }
    this.#tell({ type: 'DELETED', resource, object: last, previous, version: this.#version })
  }

  /** Subscribes to all changes, which are delivered synchronously and in order. */
  subscribe(listener: (event: StoreEvent) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /**
   * Returns the events after the resource version `version`. If some were already discarded, returns instead the oldest
   * version from which a watch can resume.
   */
  eventsAfter(resource: Resource, version: number): readonly StoreEvent[] | { readonly oldest: number } {
    const { history, floor } = this.#of(resource)
    if (version < floor) return { oldest: floor }
    return history.filter(event => event.version > version)
  }

  /** Simulates a compaction or a restart of the API server: no watch can resume from before the latest change. */
  forgetHistory(): void {
    for (const collection of this.#collections.values()) {
      collection.floor = Math.max(collection.floor, collection.history.at(-1)?.version ?? 0)
      collection.history = []
    }
  }

  /**
   * Simulates restoring etcd from a backup: the resource version counter restarts, so clients hold higher versions than
   * the server has reached.
   */
  rewindVersions(): void {
    this.#version = 1
    for (const collection of this.#collections.values()) {
      collection.history = []
      collection.floor = 0
      for (const [key, object] of collection.objects)
        collection.objects.set(key, { ...object, metadata: { ...object.metadata, resourceVersion: '1' } })
    }
  }

  #of(resource: Resource): Collection {
    const collection = this.#collections.get(resource)
    if (collection === undefined) throw new Error(`unknown kind ${resource.plural}`)
    return collection
  }

  #tell(event: StoreEvent): void {
    const collection = this.#of(event.resource)
    collection.history.push(event)
    if (collection.history.length > HISTORY_EVENTS_MAX) {
      const dropped = collection.history.splice(0, HISTORY_EVENTS_MAX / 2)
      collection.floor = dropped.at(-1)?.version ?? collection.floor
    }
    // Queue the changes that listeners make, so that every listener gets events in version order.
    if (this.#undelivered.push(event) > 1) return
    try {
      for (const next of this.#undelivered) for (const listener of [...this.#listeners]) listener(next)
    } finally {
      this.#undelivered.length = 0
    }
  }
}

export function keyOf(namespace: string, name: string): string {
  return `${namespace}/${name}`
}

/** Formats a Kubernetes timestamp, which has a resolution of one second. */
export function timestamp(nowMs: number): string {
  return `${new Date(nowMs).toISOString().slice(0, 19)}Z`
}

/** The alphabet of Kubernetes' generated names. It has no vowels, so that no words are formed. */
const SUFFIX_LETTERS = 'bcdfghjklmnpqrstvwxz2456789'

function randomSuffix(): string {
  return Array.from({ length: 5 }, () => SUFFIX_LETTERS[Math.floor(Math.random() * SUFFIX_LETTERS.length)]).join('')
}

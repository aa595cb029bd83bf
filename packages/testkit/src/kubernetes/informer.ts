import type { Clock } from '@waiter/base'
import { keyOf, type ObjectStore, type StoreEvent } from './object-store.ts'
import type { KubeObject } from './objects.ts'
import type { Resource } from './resources.ts'

export interface InformerOptions {
  readonly store: ObjectStore
  readonly clock: Clock
  readonly resource: Resource
  /** The delay before the next change is delivered. Default: one turn of the event loop. */
  readonly lagMs?: () => number
  readonly onEvent: (event: StoreEvent) => void
}

/**
 * A controller's slightly stale cache of one kind. Each kind has its own cache, so a controller may see two writes out
 * of order, as in a real cluster.
 */
export class Informer<T extends KubeObject> {
  readonly objects: Map<string, T> = new Map()
  readonly #queue: StoreEvent[] = []
  readonly #options: InformerOptions
  readonly #unsubscribe: () => void
  #isDraining = false

  constructor(options: InformerOptions) {
    this.#options = options
    this.#unsubscribe = options.store.subscribe(event => {
      if (event.resource === options.resource) this.#enqueue(event)
    })
  }

  /** True if all changes have been delivered. */
  get isCurrent(): boolean {
    return this.#queue.length === 0
  }

  stop(): void {
    this.#unsubscribe()
    this.#queue.length = 0
  }

  #enqueue(event: StoreEvent): void {
    this.#queue.push(event)
    const { lagMs, clock } = this.#options
    if (lagMs !== undefined) clock.schedule(lagMs(), () => this.#deliver())
    else if (!this.#isDraining) {
      this.#isDraining = true
      setImmediate(() => {
        this.#isDraining = false
        for (let left = this.#queue.length; left > 0; left--) this.#deliver()
      })
    }
  }

  #deliver(): void {
    const event = this.#queue.shift()
    if (event === undefined) return
    const { name, namespace = '' } = event.object.metadata
    if (event.type === 'DELETED') this.objects.delete(keyOf(namespace, name))
    else this.objects.set(keyOf(namespace, name), event.object as T)
    this.#options.onEvent(event)
  }
}

import type { Clock } from '@waiter/base'
import { deleteObject } from '../deletion.ts'
import type { ObjectStore, StoreEvent } from '../object-store.ts'
import type { KubeObject } from '../objects.ts'
import type { Resource } from '../resources.ts'

/** Deletes the dependents of deleted objects, in the background. */
export class GarbageCollector {
  readonly #store: ObjectStore
  readonly #clock: Clock
  /** The dependents by their owner's UID, then by their own UID. */
  readonly #dependents = new Map<string, Map<string, { resource: Resource; object: KubeObject }>>()
  readonly #unsubscribe: () => void

  constructor(store: ObjectStore, clock: Clock) {
    this.#store = store
    this.#clock = clock
    this.#unsubscribe = store.subscribe(event => this.#hear(event))
  }

  stop(): void {
    this.#unsubscribe()
  }

  #hear(event: StoreEvent): void {
    const { type, resource, object, previous } = event
    for (const { uid } of previous?.metadata.ownerReferences ?? []) {
      const siblings = this.#dependents.get(uid)
      siblings?.delete(object.metadata.uid)
      if (siblings?.size === 0) this.#dependents.delete(uid)
    }
    if (type !== 'DELETED') {
      for (const { uid } of object.metadata.ownerReferences ?? []) {
        const siblings = this.#dependents.get(uid) ?? new Map()
        this.#dependents.set(uid, siblings.set(object.metadata.uid, { resource, object }))
      }
    }
    // Delete the dependents later, because the client that deleted the owner must first see the effect of its own
    // write.
    if (type === 'DELETED') setImmediate(() => this.#deleteDependents(object.metadata.uid))
  }

  #deleteDependents(ownerUid: string): void {
    for (const { resource, object } of [...(this.#dependents.get(ownerUid)?.values() ?? [])]) {
      const { name, namespace = '' } = object.metadata
      const current = this.#store.get(resource, namespace, name)
      if (current !== undefined) deleteObject(this.#store, resource, current, {}, this.#clock.wallMs())
    }
  }
}

import type { Clock } from '@waiter/base'
import { deleteObject, FOREGROUND, ORPHAN } from '../deletion.ts'
import type { ObjectStore, StoreEvent } from '../object-store.ts'
import type { KubeObject } from '../objects.ts'
import { NAMESPACES, RESOURCES, type Resource, SERVICE_ACCOUNTS } from '../resources.ts'

/** Deletes the dependents of deleted objects, and the content of deleted namespaces. */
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
    if (object.metadata.deletionTimestamp !== undefined || type === 'DELETED')
      setImmediate(() => this.#finishOwners(event))
    if (resource === NAMESPACES && type === 'ADDED') this.#furnish(object.metadata.name)
    if (resource === NAMESPACES && type === 'MODIFIED' && object.metadata.deletionTimestamp !== undefined)
      setImmediate(() => this.#emptyNamespace(object))
    if (type === 'DELETED' && resource.isNamespaced)
      setImmediate(() => this.#finishNamespace(object.metadata.namespace ?? ''))
  }

  /** Creates the `default` service account that every namespace has. */
  #furnish(namespace: string): void {
    const metadata = { name: 'default', namespace }
    this.#store.create(SERVICE_ACCOUNTS, { apiVersion: 'v1', kind: 'ServiceAccount', metadata })
  }

  #deleteDependents(ownerUid: string): void {
    for (const { resource, object } of [...(this.#dependents.get(ownerUid)?.values() ?? [])]) {
      const { name, namespace = '' } = object.metadata
      const current = this.#store.get(resource, namespace, name)
      if (current !== undefined) deleteObject(this.#store, resource, current, {}, this.#clock.wallMs())
    }
  }

  /**
   * Finishes deleting an owner object that waits for its dependents: once they are deleted (foreground deletion), or no
   * longer refer to it (orphan deletion).
   */
  #finishOwners({ resource, object }: StoreEvent): void {
    this.#finishOwner(resource, object)
    for (const { kind, name } of object.metadata.ownerReferences ?? []) {
      const owning = RESOURCES.find(one => one.kind === kind)
      const owner = owning && this.#store.get(owning, object.metadata.namespace ?? '', name)
      if (owning !== undefined && owner !== undefined) this.#finishOwner(owning, owner)
    }
  }

  #finishOwner(resource: Resource, { metadata: { name, namespace = '' } }: KubeObject): void {
    const owner = this.#store.get(resource, namespace, name)
    if (owner?.metadata.deletionTimestamp === undefined) return
    const { uid, finalizers = [] } = owner.metadata
    if (finalizers.includes(ORPHAN)) {
      this.#orphan(uid)
      this.#removeFinalizer(resource, owner, ORPHAN)
    } else if (finalizers.includes(FOREGROUND)) {
      if ((this.#dependents.get(uid)?.size ?? 0) === 0) this.#removeFinalizer(resource, owner, FOREGROUND)
      else this.#deleteDependents(uid)
    }
  }

  #orphan(ownerUid: string): void {
    for (const { resource, object } of [...(this.#dependents.get(ownerUid)?.values() ?? [])]) {
      const current = this.#store.get(resource, object.metadata.namespace ?? '', object.metadata.name)
      if (current === undefined) continue
      const { ownerReferences = [], ...metadata } = current.metadata
      const others = ownerReferences.filter(({ uid }) => uid !== ownerUid)
      const rest = others.length === 0 ? {} : { ownerReferences: others }
      this.#store.replace(resource, { ...current, metadata: { ...metadata, ...rest } })
    }
  }

  #removeFinalizer(resource: Resource, object: KubeObject, finalizer: string): void {
    const finalizers = (object.metadata.finalizers ?? []).filter(one => one !== finalizer)
    if (finalizers.length === 0) this.#store.remove(resource, object)
    else this.#store.replace(resource, { ...object, metadata: { ...object.metadata, finalizers } })
  }

  #emptyNamespace(namespace: KubeObject): void {
    const { name } = namespace.metadata
    for (const resource of RESOURCES.filter(({ isNamespaced }) => isNamespaced)) {
      for (const object of this.#store.list(resource, name))
        deleteObject(this.#store, resource, object, {}, this.#clock.wallMs())
    }
    this.#finishNamespace(name)
  }

  #finishNamespace(name: string): void {
    const namespace = this.#store.get(NAMESPACES, '', name)
    if (namespace?.metadata.deletionTimestamp === undefined) return
    const isEmpty = RESOURCES.every(one => !one.isNamespaced || this.#store.list(one, name).length === 0)
    if (isEmpty) this.#store.remove(NAMESPACES, namespace)
  }
}

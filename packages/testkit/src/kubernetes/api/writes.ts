import { admit } from '../admission.ts'
import { type DeleteOptions, deleteObject } from '../deletion.ts'
import type { NewObject, ObjectStore } from '../object-store.ts'
import type { Container, KubeObject, Pod, ReplicaSet } from '../objects.ts'
import { applyJsonPatch, applyMergePatch } from '../patches.ts'
import { checkPodSecurity } from '../pod-security.ts'
import { checkQuota } from '../quota.ts'
import { NAMESPACES, PODS, REPLICA_SETS, type Resource, SERVICE_ACCOUNTS } from '../resources.ts'
import { badRequest, conflict, forbidden, invalid, notFound, StatusError } from '../status-error.ts'
import type { Target } from './parse-path.ts'

/** Implements all API verbs that change objects. */
export class Writes {
  readonly #store: ObjectStore
  readonly #now: () => number

  constructor(store: ObjectStore, now: () => number) {
    this.#store = store
    this.#now = now
  }

  create({ resource, namespace }: Target, wish: KubeObject): KubeObject {
    const place = wish.metadata?.namespace
    if (resource.isNamespaced && place !== undefined && place !== namespace) {
      throw badRequest(`the namespace of the provided object does not match the namespace sent on the request`)
    }
    const object = admit(resource, wish)
    if (object.metadata.resourceVersion !== undefined)
      throw new StatusError(500, undefined, 'resourceVersion should not be set on objects to be created')
    if (resource.isNamespaced && this.#store.get(NAMESPACES, '', namespace) === undefined)
      throw notFound(NAMESPACES, namespace)
    const metadata = {
      ...object.metadata,
      ...(resource.isNamespaced ? { namespace } : {}),
      ...(resource === REPLICA_SETS ? { generation: 1 } : {}),
    }
    const wanted = { ...object, metadata } as NewObject
    if (resource === PODS) {
      this.#checkServiceAccount(namespace, wanted as Pod)
      checkPodSecurity(this.#store, namespace, wanted)
      checkQuota(this.#store, namespace, wanted)
    }
    return this.#store.create(resource, wanted)
  }

  replace(target: Target, wish: KubeObject): KubeObject {
    const current = this.#find(target)
    if (wish.metadata?.name !== undefined && wish.metadata.name !== target.name) {
      throw badRequest(
        `the name of the object (${wish.metadata.name}) does not match the name on the URL (${target.name})`,
      )
    }
    return this.#write(target, current, wish)
  }

  patch(target: Target, contentType: string, patch: unknown): KubeObject {
    const current = this.#find(target)
    const apply = PATCHES[contentType]
    if (apply === undefined) {
      const accepted = Object.keys(PATCHES).join(', ')
      const message = `the body of the request was in an unknown format - accepted media types include: ${accepted}`
      throw new StatusError(415, 'UnsupportedMediaType', message)
    }
    return this.#write(target, current, apply(current, patch) as KubeObject)
  }

  /** Deletes an object. `left` is the object if it still exists, or undefined if it is gone. */
  delete(
    target: Target,
    options: DeleteOptions,
  ): { readonly found: KubeObject; readonly left: KubeObject | undefined } {
    const found = this.#find(target)
    return { found, left: deleteObject(this.#store, target.resource, found, options, this.#now()) }
  }

  #find({ resource, namespace, name }: Target): KubeObject {
    const found = this.#store.get(resource, namespace, name)
    if (found === undefined) throw notFound(resource, name)
    return found
  }

  #checkServiceAccount(namespace: string, { metadata, spec: { serviceAccountName: name = 'default' } }: Pod): void {
    if (name === 'default' || this.#store.get(SERVICE_ACCOUNTS, namespace, name) !== undefined) return
    const why = `error looking up service account ${namespace}/${name}: serviceaccount "${name}" not found`
    throw forbidden(PODS, metadata.generateName ?? metadata.name, why)
  }

  /** Writes an object. The `status` subresource changes only the status, and other writes never change it. */
  #write({ resource, subresource }: Target, current: KubeObject, wish: KubeObject): KubeObject {
    const { metadata } = current
    const { resourceVersion } = wish.metadata ?? {}
    if (resourceVersion !== undefined && resourceVersion !== '' && resourceVersion !== metadata.resourceVersion)
      throw conflict(resource, metadata.name)
    if (wish.metadata?.uid !== undefined && wish.metadata.uid !== metadata.uid)
      throw conflict(
        resource,
        metadata.name,
        `Precondition failed: UID in precondition: ${wish.metadata.uid}, UID in object meta: ${metadata.uid}`,
      )
    const fields = wish as KubeObject & Statused
    if (subresource === 'status')
      return this.#store.replace(resource, { ...current, status: fields.status } as KubeObject)
    if (subresource === 'resize') return this.#resize(current as Pod, wish as Pod)
    const { status } = current as KubeObject & Statused
    const admitted = admit(resource, { ...fields, ...(status === undefined ? {} : { status }) } as KubeObject)
    const next = { ...admitted, metadata: keepSystemFields(admitted, current) }
    checkFixedFields(resource, current, next)
    return this.#store.replace(resource, withGeneration(current, next))
  }

  /** Takes only the resources of containers from the wish. The fake kubelet grants every resize. */
  #resize(current: Pod, wish: Pod): KubeObject {
    const resize = (own: readonly Container[], wanted: readonly Container[] = []): Container[] =>
      own.map((container, at) => ({ ...container, resources: wanted[at]?.resources ?? {} }))
    const { containers, initContainers } = current.spec
    const spec = {
      ...current.spec,
      containers: resize(containers, wish.spec.containers),
      ...(initContainers && { initContainers: resize(initContainers, wish.spec.initContainers) }),
    }
    const next = { ...current, spec }
    if (isGuaranteed(current) !== isGuaranteed(next)) {
      const message = 'Invalid value: Pod QOS Class may not change as a result of resizing'
      throw invalid(PODS, current.metadata.name, [{ reason: 'FieldValueInvalid', field: 'spec', message }])
    }
    checkQuota(this.#store, current.metadata.namespace ?? '', next)
    return this.#store.replace(PODS, next)
  }
}

function isGuaranteed({ spec }: Pod): boolean {
  return [...spec.containers, ...(spec.initContainers ?? [])].every(({ resources: { requests, limits } = {} }) =>
    ['cpu', 'memory'].every(key => limits?.[key] !== undefined && limits[key] === (requests?.[key] ?? limits[key])),
  )
}

type Statused = { readonly status?: unknown; readonly spec?: unknown }

const PATCHES: Readonly<Record<string, (target: unknown, patch: unknown) => unknown>> = {
  'application/json-patch+json': applyJsonPatch,
  'application/merge-patch+json': applyMergePatch,
}

/** Preserves the metadata fields that the server sets, because clients cannot change them. */
function keepSystemFields({ metadata }: KubeObject, { metadata: system }: KubeObject): KubeObject['metadata'] {
  const { name, namespace, uid, resourceVersion, creationTimestamp, generation } = system
  const { deletionTimestamp, deletionGracePeriodSeconds } = system
  return {
    ...metadata,
    name,
    uid,
    resourceVersion,
    creationTimestamp,
    ...(namespace === undefined ? {} : { namespace }),
    ...(generation === undefined ? {} : { generation }),
    ...(deletionTimestamp === undefined ? {} : { deletionTimestamp }),
    ...(deletionGracePeriodSeconds === undefined ? {} : { deletionGracePeriodSeconds }),
  }
}

/** Increments the generation if the spec has changed. */
function withGeneration<T extends KubeObject>(current: KubeObject, next: T): T {
  const { generation } = current.metadata
  const isSame = JSON.stringify((current as Statused).spec) === JSON.stringify((next as Statused).spec)
  if (generation === undefined || isSame) return next
  return { ...next, metadata: { ...next.metadata, generation: generation + 1 } }
}

function checkFixedFields(resource: Resource, current: KubeObject, next: KubeObject): void {
  const { name } = current.metadata
  if (resource === REPLICA_SETS) {
    const [was, is] = [current as ReplicaSet, next as ReplicaSet]
    if (JSON.stringify(was.spec.selector) !== JSON.stringify(is.spec.selector)) {
      const message = `Invalid value: ${JSON.stringify(is.spec.selector)}: field is immutable`
      throw invalid(resource, name, [{ reason: 'FieldValueInvalid', field: 'spec.selector', message }])
    }
  }
  if (resource === PODS && JSON.stringify(fixedPart(current)) !== JSON.stringify(fixedPart(next))) {
    const message =
      'Forbidden: pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)'
    throw invalid(resource, name, [{ reason: 'FieldValueForbidden', field: 'spec', message }])
  }
}

function fixedPart(pod: KubeObject): unknown {
  const { containers = [], ...spec } = ((pod as Statused).spec ?? {}) as { containers?: readonly object[] }
  return [spec, containers.map(container => ({ ...container, image: '' }))]
}

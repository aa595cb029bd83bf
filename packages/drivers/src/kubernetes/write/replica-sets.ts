import { type Clock, WaiterError } from '@waiter/base'
import { type Fence, schedulerError } from '@waiter/schedulers'
import {
  listLinks,
  type OpenSecrets,
  ordinaryIdOf,
  SECRETS_ID_VARIABLE,
  type ServiceDefinition,
} from '@waiter/services'
import type { ApiClient } from '../api/api-client.ts'
import { ApiError, hasReason, unlessGone } from '../api/api-error.ts'
import type { ReplicaSet } from '../api/objects.ts'
import { collectionPath, type ObjectName, objectPath } from '../api/paths.ts'
import { renderLinkKeys } from '../spec/link-fields.ts'
import { ANNOTATIONS, HOLD_GATE, LABELS, labelValue } from '../spec/names.ts'
import { DOWNLOAD_MEM_MB_MIN } from '../spec/release-fields.ts'
import { createReplicaSetSpec, type ReplicaSetSpec, type ReplicaSetSpecOptions } from '../spec/replica-set-spec.ts'
import type { ClusterCache } from '../state/cluster-cache.ts'
import type { ClusterWatch } from '../state/cluster-watch.ts'
import type { KubeService } from '../state/kube-service.ts'
import { renderLeader, type SetFacts, type TemplateImage } from '../state/read-replica-set.ts'
import type { DataClaims } from './data-claims.ts'
import { sizeInitContainers } from './limit-ranges.ts'
import type { PinRecords } from './pin-records.ts'
import { deleteSecrets, hasSecrets, type PodSecrets, writeSecrets } from './service-secrets.ts'

/**
 * The retry limit for write conflicts. It is high, because the ReplicaSet controller writes the status whenever a pod
 * changes, so several conflicts in a row are normal.
 */
const CONFLICTS_MAX = 20
const EMPTY_HOOK = /preStop: Required value/

/** Returns the secrets of a service's token, or undefined if it has none. It throws if the service may get neither secrets nor links. */
export type ReadSecrets = (definition: ServiceDefinition) => Promise<OpenSecrets | undefined>

/** Returns the release in which a service's release step has left its files, if it has. */
export type FindStepFiles = (definition: ServiceDefinition) => Promise<string | undefined>

export interface ReplicaSetsOptions {
  readonly api: ApiClient
  readonly cache: ClusterCache
  readonly watch: ClusterWatch
  /** Returns the options with the access policy that applies now. */
  readonly specOptions: () => ReplicaSetSpecOptions
  readonly readSecrets: ReadSecrets | undefined
  readonly pins: PinRecords | undefined
  readonly findStepFiles: FindStepFiles | undefined
  readonly claims: DataClaims
  readonly hasStandby: boolean
  readonly group: string
  readonly clock: Clock
}

export interface SetChange {
  readonly spec?: { readonly replicas: number } | { readonly template: object }
  readonly images?: readonly TemplateImage[]
  /** If true, new pods get a scheduling gate. Every other change removes that gate from the template. */
  readonly isHeld?: boolean
  readonly annotations?: Readonly<Record<string, string>>
}

/** Writes ReplicaSets. Each change is a compare-and-set on the resource version, and records the leader's term. */
export class ReplicaSets {
  readonly #options: ReplicaSetsOptions
  /** The files of its release step that this leader has put into the template of a service. */
  readonly #stepFiles = new WeakMap<KubeService, string>()
  #lacksSleepHooks = false

  constructor(options: ReplicaSetsOptions) {
    this.#options = options
  }

  create(definition: ServiceDefinition, replicas: number, fence: Fence): Promise<void> {
    return this.#withKnownHooks(() => this.#createWithSecret(definition, replicas, fence))
  }

  async #createWithSecret(definition: ServiceDefinition, replicas: number, fence: Fence): Promise<void> {
    const { api, cache, claims, readSecrets } = this.#options
    const opened = await readSecrets?.(definition)
    const wanted = await this.#render(definition, opened, false)
    const secrets = this.#collect(definition, opened)
    await claims.ensure(definition)
    if (!hasSecrets(secrets)) return await this.#create(definition, wanted, replicas, fence)
    // The Secret comes first, because the kubelet waits for seconds before it looks for a missing one again.
    await writeSecrets(api, wanted.metadata, secrets)
    await this.#create(definition, wanted, replicas, fence).catch(async error => {
      // After a transient error, the ReplicaSet may exist, and the leader tries again.
      if (error instanceof WaiterError && !error.retryable) await deleteSecrets(api, wanted.metadata)
      throw error
    })
    await writeSecrets(api, wanted.metadata, secrets, cache.services.get(definition.id)?.set?.uid)
  }

  async #create(
    definition: ServiceDefinition,
    { metadata, spec }: ReplicaSetSpec,
    replicas: number,
    fence: Fence,
  ): Promise<void> {
    const { api, cache, watch } = this.#options
    const annotations = { ...metadata.annotations, ...this.#sign(fence) }
    const object = {
      apiVersion: 'apps/v1',
      kind: 'ReplicaSet',
      metadata: { ...metadata, annotations },
      spec: { ...spec, replicas },
    }
    watch.assertWatched(metadata.namespace)
    this.#expectEvents(metadata)
    cache.creating.add(definition.id)
    try {
      cache.changeSet(await api.create<ReplicaSet>(collectionPath('replicasets', metadata.namespace), object))
    } catch (error) {
      if (!hasReason(error, 'AlreadyExists')) throw error
      await this.#adopt(definition, metadata)
    } finally {
      cache.creating.delete(definition.id)
    }
  }

  /**
   * Applies the change that `choose` returns, if any. `choose` is called again after a
   * conflict and must be idempotent, because a write whose response was lost conflicts with its own retry.
   */
  async change(service: KubeService, fence: Fence, choose: (set: SetFacts) => SetChange | undefined): Promise<void> {
    const { api, cache } = this.#options
    await this.#compareAndSet(service, fence, async set => {
      const change = choose(set) ?? (set.isHeld ? {} : undefined)
      if (change === undefined) return
      const { spec = {}, images = [], isHeld = false } = change
      const schedulingGates = [...set.otherGates, ...(isHeld ? [HOLD_GATE] : [])].map(name => ({ name }))
      // A JSON patch replaces the whole template. A merge patch would keep keys that the new template lacks.
      const operations = [
        { op: 'replace', path: '/metadata/resourceVersion', value: set.version },
        ...setFields('/metadata/annotations', { ...change.annotations, ...this.#sign(fence) }),
        ...(isHeld === set.isHeld ? [] : setFields('/spec/template/spec', { schedulingGates })),
        ...images.flatMap(({ path, image }) => setFields(path, { image })),
        ...setFields('/spec', spec),
      ]
      if ('replicas' in spec) this.#expectEvents(set)
      cache.changeSet(await api.patch<ReplicaSet>(objectPath('replicasets', set), operations))
    })
  }

  /** Updates the service definition, the Secret and the pod template. Existing pods keep the old template. */
  redefine(service: KubeService, definition: ServiceDefinition, fence: Fence): Promise<void> {
    const isRestricted = service.set !== undefined && service.set.restriction !== 'none'
    return this.#withKnownHooks(() => this.#redefine(service, definition, isRestricted, fence))
  }

  /** A ReplicaSet is older than the result of its release step. Call this before it gets its first pod. */
  async followStepFiles(service: KubeService, fence: Fence): Promise<void> {
    const { definition, set } = service
    if (definition === undefined || set?.replicas !== 0) return
    const files = await this.#options.findStepFiles?.(definition)
    if (files === undefined || files === this.#stepFiles.get(service)) return
    await this.redefine(service, definition, fence)
    this.#stepFiles.set(service, files)
  }

  /** Writes the keys that the present cluster secret gives a service's links. The kubelet passes them on to running pods. */
  async renewLinkKeys({ definition, set }: KubeService): Promise<void> {
    if (definition === undefined || set === undefined) return
    const { api, readSecrets, specOptions } = this.#options
    await readSecrets?.(definition)
    const { metadata } = createReplicaSetSpec(definition, specOptions())
    await writeSecrets(api, metadata, this.#collect(definition, undefined), set.uid)
  }

  #collect(definition: ServiceDefinition, opened: OpenSecrets | undefined): PodSecrets {
    return { token: opened?.values, links: renderLinkKeys(definition, this.#options.specOptions().links) }
  }

  /** Makes new pods meet the Pod Security Standard `restricted`, or ends that. */
  async restrict(service: KubeService, isRestricted: boolean, fence: Fence): Promise<void> {
    const { definition } = service
    if (definition !== undefined)
      await this.#withKnownHooks(() => this.#redefine(service, definition, isRestricted, fence))
  }

  async #redefine(
    service: KubeService,
    definition: ServiceDefinition,
    isRestricted: boolean,
    fence: Fence,
  ): Promise<void> {
    const { api, readSecrets } = this.#options
    const secrets = await readSecrets?.(definition)
    const { metadata, spec } = await this.#render(definition, secrets, isRestricted)
    const wasRestricted = service.set?.restriction === 'applied'
    const mark = isRestricted === wasRestricted ? {} : { [ANNOTATIONS.restricted]: String(isRestricted) }
    const annotations = { ...metadata.annotations, ...mark }
    // The template names the revision of the secrets, so it must not be ahead of the Secret.
    if (service.set !== undefined)
      await writeSecrets(api, metadata, this.#collect(definition, secrets), service.set.uid)
    await this.change(service, fence, () => ({ annotations, spec: { template: spec.template } }))
  }

  /**
   * Updates an annotation on the ReplicaSet, which makes its controller retry creating rejected pods at once instead of
   * backing off for up to 16 minutes.
   */
  async retry({ set }: KubeService): Promise<void> {
    if (set === undefined) return
    const { api, clock } = this.#options
    const operations = setFields('/metadata/annotations', {
      [ANNOTATIONS.retried]: new Date(clock.wallMs()).toISOString(),
    })
    await unlessGone(api.patch(objectPath('replicasets', set), operations))
  }

  /** Deletes the ReplicaSet. The Kubernetes garbage collector then deletes its pods. */
  async delete(service: KubeService, fence: Fence): Promise<void> {
    const core = service.definition?.core ?? {}
    const hasSecret = core.env?.[SECRETS_ID_VARIABLE] !== undefined || listLinks(core).length > 0
    await this.#compareAndSet(service, fence, async set => {
      const preconditions = { uid: set.uid, resourceVersion: set.version }
      this.#expectEvents(set)
      await this.#options.api.delete(objectPath('replicasets', set), { propagationPolicy: 'Background', preconditions })
      // The Secret has no owner if a leader died while it created the ReplicaSet. Otherwise this call is redundant.
      if (hasSecret) await deleteSecrets(this.#options.api, set).catch(() => undefined)
    })
    this.#options.cache.removeService(service)
  }

  /** Calls `write` with the current ReplicaSet, and again after a conflict. Does nothing if the ReplicaSet is gone. */
  async #compareAndSet(service: KubeService, { term }: Fence, write: (set: SetFacts) => Promise<void>): Promise<void> {
    const { api, cache, group, clock } = this.#options
    for (let attempt = 1; service.set !== undefined; attempt++) {
      const { set } = service
      if (set.leader.group === group && set.leader.term > term)
        throw schedulerError(
          'WTR_FENCED',
          `A leader of term ${set.leader.term} has changed ${set.name} already; this one has term ${term}.`,
        )
      try {
        return await write(set)
      } catch (error) {
        if (attempt === CONFLICTS_MAX || !(hasReason(error, 'Conflict') || hasReason(error, 'NotFound'))) throw error
      }
      const readAtMs = clock.nowMs()
      const current = await unlessGone(api.get<ReplicaSet>(objectPath('replicasets', set)))
      if (current === undefined) cache.removeSet(set.uid)
      else cache.changeSet(current, readAtMs)
    }
  }

  /**
   * Handles a create call that found a ReplicaSet with the same name. That ReplicaSet was created either by an earlier
   * attempt of this cluster, and is adopted, or by another Waiter cluster that shares the namespace.
   */
  async #adopt({ id }: ServiceDefinition, { namespace, name }: ObjectName): Promise<void> {
    const { api, cache, specOptions } = this.#options
    const existing = await unlessGone(api.get<ReplicaSet>(objectPath('replicasets', { namespace, name })))
    if (existing === undefined || existing.metadata.deletionTimestamp !== undefined)
      throw new ApiError(`The former ReplicaSet ${name} is still being deleted.`, { httpStatus: 409 })
    if (existing.metadata.labels?.[LABELS.cluster] === labelValue(specOptions().clusterName)) cache.changeSet(existing)
    if (cache.services.get(id)?.set !== undefined) return
    throw schedulerError(
      'WTR_UNSUPPORTED_SERVICE',
      `The ReplicaSet ${name} in namespace ${namespace} is damaged or belongs to another Waiter. Use another namespace, or delete it.`,
    )
  }

  async #render(
    definition: ServiceDefinition,
    secrets: OpenSecrets | undefined,
    isRestricted: boolean,
  ): Promise<ReplicaSetSpec> {
    const pins = (await this.#options.pins?.read(ordinaryIdOf(definition))) ?? {}
    const stepFiles = await this.#options.findStepFiles?.(definition)
    const options = { ...this.#options.specOptions(), pins, stepFiles, lacksSleepHooks: this.#lacksSleepHooks }
    const set = createReplicaSetSpec(
      definition,
      isRestricted ? { ...options, requiresNonRoot: true } : options,
      secrets,
    )
    const mayStandBy = this.#options.hasStandby && definition.effective.standby !== false
    // With more memory, the download has the resources of the service's container, and fits wherever that one does.
    const isSmall = definition.effective.mem < DOWNLOAD_MEM_MB_MIN
    return mayStandBy || isSmall ? await sizeInitContainers(this.#options.api, set, mayStandBy) : set
  }

  /** Repeats a write without Waiter's `sleep` hooks if the API server has dropped them and refused the empty hook. */
  async #withKnownHooks(write: () => Promise<void>): Promise<void> {
    const lacked = this.#lacksSleepHooks
    try {
      await write()
    } catch (error) {
      if (!hasReason(error, 'Invalid') || !EMPTY_HOOK.test((error as Error).message) || lacked) throw error
      this.#lacksSleepHooks = true
      // A user's template can have an empty hook too. That must not change the pods of other services.
      await write().catch(second => {
        this.#lacksSleepHooks = false
        throw second
      })
    }
  }

  #expectEvents({ namespace }: ObjectName): void {
    this.#options.watch.expectEvent('replicasets', namespace)
    this.#options.watch.expectEvent('pods', namespace)
  }

  #sign({ term }: Fence): Record<string, string> {
    return { [ANNOTATIONS.leader]: renderLeader({ group: this.#options.group, term }) }
  }
}

function setFields(parent: string, fields: object): object[] {
  return Object.entries(fields).map(([key, value]) => ({
    op: 'add',
    path: `${parent}/${key.replaceAll('/', '~1')}`,
    value,
  }))
}

import { BoundedMap, type Millis, WaiterError } from '@waiter/base'
import { dataUnavailable, schedulerError, type VolumeRecords } from '@waiter/schedulers'
import { KeyedLock } from '@waiter/schedulers/driver'
import {
  DATA_PROBLEMS,
  type DataClaim,
  type DataProblem,
  type DataRecord,
  dataClaimOf,
  findDataProblem,
  formatIsoTime,
  nameVolumeClaim,
  nameVolumePlace,
  readVolumePlace,
  type ServiceDefinition,
} from '@waiter/services'
import { ApiError, hasReason, hasStatus, unlessGone } from '../api/api-error.ts'
import type { KubeObject } from '../api/objects.ts'
import { collectionPath, type ObjectName, objectPath } from '../api/paths.ts'
import type { PolicyContext } from '../context.ts'
import { namespaceOf, objectOfService } from '../spec/access.ts'
import { ANNOTATIONS, LABELS, labelValue } from '../spec/names.ts'
import type { ClusterCache } from '../state/cluster-cache.ts'
import { activePods, isPlaced, type KubeService } from '../state/kube-service.ts'
import { lacksClaim } from '../state/single-wait.ts'
import { readCreatedAt } from './adopt-claims.ts'
import type { Pods } from './pods.ts'

const CLAIMS = 'persistentvolumeclaims'
/** The limit on claims that are removed or created again in one round of background tasks. */
const CLAIMS_PER_ROUND_MAX = 20
const PAUSES_MAX = 10_000

export interface ClaimSettings {
  /** The size of a new claim, such as `1Gi`. */
  readonly size: string
  /** If undefined, Kubernetes uses its default class. */
  readonly storageClass: string | undefined
  readonly records: VolumeRecords
}

export interface DataClaimsOptions extends PolicyContext {
  /** If undefined, no service gets a data directory. */
  readonly data: ClaimSettings | undefined
  readonly cache: ClusterCache
  readonly pods: Pods
  readonly clusterName: string
  /** Says whether a namespace has been deleted. It is undefined if Waiter may not list namespaces. */
  readonly isGone: ((namespace: string) => Promise<boolean>) | undefined
  /** Throws if this leader is deposed. */
  confirmTerm(): Promise<void>
}

/**
 * Keeps the PersistentVolumeClaims that are data directories. A claim has no owner in Kubernetes, so only
 * `waiter data remove` or a user of its namespace deletes it.
 *
 * The claim of a token has a record in the store, as a directory on a host has. The claim of an object has none, because
 * its team must be able to delete it, or the whole namespace, with `kubectl` alone.
 * If an object has a release step, only that step creates its claim, so no instance finds the claim unprepared.
 */
export class DataClaims {
  readonly #options: DataClaimsOptions
  readonly #lock = new KeyedLock()
  /** When the background work on a claim may be tried again, by the claim's name. */
  readonly #pauses = new BoundedMap<string, Millis>(PAUSES_MAX)
  #removing: readonly DataRecord[] = []

  constructor(options: DataClaimsOptions) {
    this.#options = options
    const { data, platform, signal } = options
    if (data === undefined) return
    const findRemovals = (): void => {
      this.#removing = data.records
        .all()
        .filter(({ state, host }) => state === 'removing' && readVolumePlace(host)?.platform === platform)
    }
    findRemovals()
    signal.addEventListener('abort', data.records.onChange(findRemovals), { once: true })
  }

  /**
   * Makes sure that a service's claim exists, and that the service may use it. Call it before creating a pod, and after
   * the check that the service may use its namespace.
   *
   * @returns false if an instance's claim is left to the release step
   * @throws WaiterError `WTR_DATA_UNAVAILABLE` if somebody must act, or a retryable error
   */
  async ensure(definition: ServiceDefinition, pod: 'instance' | 'step' | 'command' = 'instance'): Promise<boolean> {
    const claim = dataClaimOf(definition)
    if (claim === undefined) return true
    const { data, policy } = this.#options
    if (data === undefined) throw schedulerError('WTR_UNSUPPORTED_SERVICE', 'This platform has no data directories.')
    const place = { namespace: namespaceOf(definition.effective, policy.get()), name: nameVolumeClaim(claim) }
    const object = objectOfService(definition.effective)
    const mayCreate = pod === 'step' || definition.core['release-cmd'] === undefined
    const problem = await this.#lock
      .run(place.name, async () => {
        if (object === undefined) return await this.#provideRecorded(claim, place, data)
        const found = await this.#read(place)
        if (found === undefined && !mayCreate)
          return pod === 'instance' ? 'absent' : DATA_PROBLEMS.claimAwaitsStep(claim)
        return this.#findObstacle(claim, place, found ?? (await this.#create(claim, place, data, object.name)))
      })
      .catch(error => {
        if (!(error instanceof ApiError) || error.retryable) throw error
        return DATA_PROBLEMS.claimRefused(claim, error.message)
      })
    if (problem === 'absent') return false
    if (problem?.isPassing) throw schedulerError('WTR_START_FAILED', problem.message)
    if (problem !== undefined) throw dataUnavailable(problem)
    return true
  }

  /** Returns true if the claim of an object is missing or being deleted. For a token, the record in the store says that. */
  async isMissing(definition: ServiceDefinition): Promise<boolean> {
    const { data, policy } = this.#options
    const claim = data && dataClaimOf(definition)
    if (claim === undefined || objectOfService(definition.effective) === undefined) return false
    const namespace = namespaceOf(definition.effective, policy.get())
    const found = await this.#read({ namespace, name: nameVolumeClaim(claim) })
    return found === undefined || found.metadata.deletionTimestamp !== undefined
  }

  /** Returns the background tasks that are due: removals, and claims that a waiting pod lacks. They do not fail. */
  listTasks(): (() => Promise<void>)[] {
    const { cache, clock, times, signal, log } = this.#options
    const due = this.#removing.map(record => ({ name: nameVolumeClaim(record), run: () => this.#remove(record) }))
    for (const service of cache.services.values()) {
      const claim = service.definition && dataClaimOf(service.definition)
      if (claim === undefined) continue
      if (activePods(service).some(({ facts }) => lacksClaim(facts.trouble)))
        due.push({ name: nameVolumeClaim(claim), run: () => this.#restore(service) })
      else service.claimProblem = undefined
    }
    return due
      .filter(({ name }) => (this.#pauses.get(name) ?? Number.NEGATIVE_INFINITY) <= clock.nowMs())
      .slice(0, CLAIMS_PER_ROUND_MAX)
      .map(({ name, run }) => async () => {
        this.#pauses.setNewest(name, clock.nowMs() + times.upkeepMs / 2)
        await run().catch(error => {
          this.#pauses.setNewest(name, clock.nowMs() + times.claimRetryMs)
          if (!signal.aborted) log.warn({ err: error, claim: name }, 'cannot create or remove a claim; retrying')
        })
      })
  }

  async #provideRecorded(claim: DataClaim, place: ObjectName, data: ClaimSettings): Promise<DataProblem | undefined> {
    const host = nameVolumePlace({ platform: this.#options.platform, namespace: place.namespace })
    await this.#abandonRemoval(claim, host, data)
    const refusal = await data.records.claim(claim, () => host)
    const record = await data.records.read(claim)
    if (refusal !== undefined || record === undefined) return refusal ?? DATA_PROBLEMS.notWanted(claim)
    if (record.host !== host) return DATA_PROBLEMS.elsewhere(record, host)
    const isNew = record.state === 'planned'
    const found = (await this.#read(place)) ?? (isNew ? await this.#create(record, place, data) : undefined)
    if (found === undefined) return DATA_PROBLEMS.claimMissing(record)
    const obstacle = this.#findObstacle(claim, place, found)
    if (obstacle !== undefined || !isNew) return obstacle ?? findDataProblem(record, claim)
    // A claim outlives the store, as when Waiter is installed again. It still belongs to the user who had it.
    const user = found.metadata.annotations?.[ANNOTATIONS.runAsUser] ?? claim.user
    const created = { state: 'created', user, 'created-at': readCreatedAt(found) ?? record['created-at'] } as const
    const stored = await data.records.update(claim, present =>
      present?.state === 'planned' && present.host === host
        ? { ...present, ...created, isAdopted: undefined }
        : present,
    )
    return stored?.host === host ? findDataProblem(stored, claim) : DATA_PROBLEMS.notWanted(claim)
  }

  /**
   * Lets a token start afresh in another namespace, if its user has removed a claim that Waiter may not even read. In the
   * same namespace the token goes on waiting, because it could get the removed data back.
   */
  async #abandonRemoval(claim: DataClaim, host: string, { records }: ClaimSettings): Promise<void> {
    const isStuck = (record: DataRecord | undefined): boolean =>
      record?.state === 'removing' && record.refusal?.isForgettable === true && record.host !== host
    const known = records.find(claim)
    if (!isStuck(known) || (await records.update(claim, one => (isStuck(one) ? undefined : one))) !== undefined) return
    const fields = { token: claim.token, host: known?.host, claim: nameVolumeClaim(claim) }
    this.#options.log.warn(fields, 'gave up the removal of a claim; delete it yourself if its namespace still exists')
  }

  #findObstacle(claim: DataClaim, place: ObjectName, found: KubeObject): DataProblem | undefined {
    if (this.#isForeign(found)) return DATA_PROBLEMS.foreignClaim(claim, place.namespace)
    return found.metadata.deletionTimestamp === undefined ? undefined : DATA_PROBLEMS.claimEnding(claim)
  }

  /** A claim that was restored from a backup may have no labels. */
  #isForeign({ metadata }: KubeObject): boolean {
    const own = labelValue(this.#options.clusterName)
    return (metadata.labels?.[LABELS.cluster] ?? own) !== own
  }

  #read(place: ObjectName): Promise<KubeObject | undefined> {
    return unlessGone(this.#options.api.get<KubeObject>(objectPath(CLAIMS, place)))
  }

  async #create(
    claim: DataClaim | DataRecord,
    place: ObjectName,
    data: ClaimSettings,
    object?: string,
  ): Promise<KubeObject> {
    const { api, clusterName, log } = this.#options
    const { token, owner, user } = claim
    const labels = {
      [LABELS.cluster]: labelValue(clusterName),
      ...(object !== undefined && { [LABELS.object]: object }),
      'app.kubernetes.io/managed-by': 'waiter',
    }
    const annotations = {
      [ANNOTATIONS.token]: token,
      [ANNOTATIONS.owner]: owner,
      [ANNOTATIONS.runAsUser]: user,
      ...('created-at' in claim && { [ANNOTATIONS.createdAt]: formatIsoTime(claim['created-at']) }),
    }
    const spec = {
      accessModes: ['ReadWriteOncePod'],
      storageClassName: data.storageClass,
      resources: { requests: { storage: data.size } },
    }
    const body = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { ...place, labels, annotations }, spec }
    try {
      const created = await api.create<KubeObject>(collectionPath(CLAIMS, place.namespace), body)
      log.info({ token, owner, ...place }, 'created the claim of a data directory')
      return created
    } catch (error) {
      // The client repeats a call whose response was lost.
      if (hasReason(error, 'AlreadyExists')) return await api.get<KubeObject>(objectPath(CLAIMS, place))
      throw error
    }
  }

  async #restore(service: KubeService): Promise<void> {
    if (service.definition === undefined) return
    try {
      service.claimProblem = (await this.ensure(service.definition)) ? undefined : 'needs-step'
    } catch (error) {
      if (!(error instanceof WaiterError)) throw error
      service.claimProblem = error.details['problem'] as DataProblem | undefined
      if (error instanceof ApiError) throw error
    } finally {
      this.#options.cache.report(service)
    }
  }

  /** Takes the next step of a removal. Kubernetes keeps a deleted claim until no pod on a node uses it. */
  #remove(cached: DataRecord): Promise<void> {
    const { api, data, log, confirmTerm, isGone } = this.#options
    const place = { namespace: readVolumePlace(cached.host)?.namespace ?? '', name: nameVolumeClaim(cached) }
    const isDue = (record: DataRecord | undefined): boolean =>
      record?.state === 'removing' && record.host === cached.host && record.name === cached.name
    const note = async (refusal: DataRecord['refusal']): Promise<void> => {
      if (JSON.stringify(refusal) === JSON.stringify(cached.refusal)) return
      await data?.records.update(cached, record => (record && isDue(record) ? { ...record, refusal } : record))
    }
    let isReadable = false
    const advance = async (): Promise<void> => {
      // The next directory has a claim of the same name. Read in this order, the uid cannot be of that one.
      const found = await this.#read(place).catch(async error => {
        if (hasStatus(error, 403) && (await isGone?.(place.namespace).catch(() => false))) return undefined
        throw error
      })
      isReadable = true
      const removal = await data?.records.read(cached)
      if (removal === undefined || !isDue(removal)) return
      if (found === undefined || this.#isForeign(found) || isNewerThanRemoval(found, removal)) {
        await data?.records.update(cached, record => (isDue(record) ? undefined : record))
        log.info({ token: cached.token, owner: cached.owner, ...place }, 'removed a data directory')
        return
      }
      await confirmTerm()
      const { uid, deletionTimestamp } = found.metadata
      if (deletionTimestamp === undefined)
        await unlessGone(api.delete(objectPath(CLAIMS, place), { preconditions: { uid } }))
      await this.#stopPodsOf(place)
      await note(undefined)
    }
    return this.#lock.run(place.name, advance).catch(async error => {
      // A deleted namespace takes Waiter's rights with it, so it looks the same as one whose RoleBinding is missing.
      if (hasStatus(error, 403))
        await note({ message: error.message, isForgettable: !isReadable && cached.refusal !== undefined })
      throw error
    })
  }

  async #stopPodsOf({ namespace, name }: ObjectName): Promise<void> {
    const { cache, pods } = this.#options
    for (const service of cache.services.values()) {
      const claim = service.definition && dataClaimOf(service.definition)
      if (claim === undefined || service.set?.namespace !== namespace || nameVolumeClaim(claim) !== name) continue
      for (const { facts } of activePods(service).filter(isPlaced)) await pods.stop(service, facts)
    }
  }
}

/** A snapshot can bring back a removal that has finished, and the token's next claim has the same name. */
function isNewerThanRemoval(claim: KubeObject, removal: DataRecord): boolean {
  return (readCreatedAt(claim) ?? 0) > Math.max(removal['created-at'], removal['removed-at'] ?? 0)
}

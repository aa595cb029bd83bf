import { addPlaces, describeTemporaryFiles, type SeenPlace, type Tenant } from '@waiter/applications'
import { BoundedMap, type InstanceId, type Millis, sleep } from '@waiter/base'
import {
  type InstanceObserver,
  type KnownInstance,
  Lanes,
  type ObservedInstance,
  OUTPUT_FILES,
} from '@waiter/drivers/process-parts'
import { pinnedVersionOf, type ServiceDefinition } from '@waiter/services'
import { usesFixedDirectory } from '@waiter/services/data'
import { isCache } from '../aside/aside-limits.ts'
import type { Labeller } from '../aside/labeller.ts'
import { prune, survey } from '../aside/survey.ts'
import type { ReleaseHost } from '../releases/release-host.ts'
import { nameTenant } from '../releases/release-place.ts'
import type { FileNotes } from './file-notes.ts'
import type { ReleaseFilesStep } from './release-files-step.ts'
import { StartTimes } from './start-times.ts'
import { StoreSearch } from './store-search.ts'
import { listCode, placeCode, placeHome, placeKept } from './written-places.ts'

/** The limit on the instances whose files are listed at once. */
const LISTINGS_MAX = 2
const TENANTS_MAX = 5_000
/** The least time between two unasked looks at a service: while its token has several instances here, and otherwise. */
const PATROL_MS = { shared: 1_000, alone: 15_000 }
/** After an unasked look, the host pauses so many times as long. */
const PATROL_PAUSE = 24

/** A host keeps these facts about a tenant between its looks. */
interface Memory {
  readonly starts: StartTimes
  readonly stores: StoreSearch
  /** The last looks at ended instances, until their results are stored. */
  readonly finishing: Set<Promise<unknown>>
  /** The id of the look that this process has taken over from an earlier one. */
  resumedLook?: string
}

type Writer = Pick<ObservedInstance, 'record'> & {
  readonly setup: Pick<ObservedInstance['setup'], 'definition' | 'sandbox'>
}

export interface FileWatchParts {
  readonly host: ReleaseHost
  readonly notes: FileNotes
  readonly labeller: Labeller
  /** Must know which versions run. */
  readonly releaseFiles?: Pick<ReleaseFilesStep, 'follow' | 'forget' | 'catchUp'>
  /** Saves the files that a stopped process has put in place of the links to its kept paths. */
  rescue(definition: ServiceDefinition): Promise<void>
  findDataDirectory(definition: ServiceDefinition): string | undefined
}

/**
 * Notices the files that instances write to temporary places: when one has stopped, when the leader or a
 * deployment asks, and now and then in between.
 */
export class FileWatch implements InstanceObserver {
  readonly #parts: FileWatchParts
  readonly #running = new Map<InstanceId, ObservedInstance>()
  readonly #memories = new BoundedMap<string, Memory>(TENANTS_MAX)
  readonly #lookedAtMs = new WeakMap<ObservedInstance, Millis>()
  readonly #tokens = new WeakMap<ServiceDefinition, string>()
  readonly #openedAtMs: Millis
  #isPatrolling = false
  readonly #lanes = new Lanes(LISTINGS_MAX)

  constructor(parts: FileWatchParts) {
    this.#parts = parts
    this.#openedAtMs = parts.host.clock.wallMs()
    parts.notes.onLook((tenant, id) => void this.#answer(tenant, id).catch(error => this.#warn(error, tenant)))
  }

  follow(instance: ObservedInstance): void {
    this.#running.set(instance.record.instanceId, instance)
    this.#parts.releaseFiles?.follow(instance)
    this.#parts.labeller.pinned.follow(instance.record.instanceId, instance.setup.definition)
    this.#parts.labeller.labelInstance(instance.setup.sandbox, instance.setup.definition, instance.record)
    this.#memoryOf(instance)?.starts.add(
      instance.record.instanceId,
      instance.setup.definition.effective.release,
      instance,
    )
    if (!this.#isPatrolling && isPatrolled(instance)) void this.#patrol()
    if (instance.record.startedAtMs < this.#openedAtMs) this.#resumeLook(instance)
  }

  /** The process that had an adopted instance may have ended without answering a look, for which a deployment still waits. */
  #resumeLook(instance: ObservedInstance): void {
    const { host, notes } = this.#parts
    const [tenant, memory] = [this.#tenantOf(instance), this.#memoryOf(instance)]
    const look = tenant && notes.find(tenant)?.look
    if (tenant === undefined || look === undefined || memory === undefined || memory.resumedLook === look.id) return
    if (look.instances[host.hostId] || host.clock.wallMs() >= (look.untilMs ?? 0)) return
    memory.resumedLook = look.id
    // The other instances are adopted in this same turn.
    queueMicrotask(() => void this.#answer(tenant, look.id).catch(error => this.#warn(error, tenant)))
  }

  /** Without its start, the files that an ended instance wrote then would seem to come from requests. */
  remember({ definition, record }: KnownInstance): void {
    const starts = this.#memoryOf({ setup: { definition } })?.starts
    starts?.add(record.instanceId, definition.effective.release, { record })
    starts?.end(record.instanceId, this.#openedAtMs)
  }

  /** A Waiter that stops or crashes cannot store what its instances have left, so the next one does. */
  async recall(sandbox: string, instance: KnownInstance): Promise<void> {
    const tenant = this.#tenantOf({ record: instance.record, setup: { sandbox, definition: instance.definition } })
    if (tenant === undefined) return
    const warn = (error: unknown): undefined => void this.#warn(error, tenant)
    const look = { ...instance, stores: new StoreSearch() }
    const found = await placeHome(look, sandbox, { root: '', files: [], settings: '' }).catch(warn)
    // The HOME of an instance that still runs, or that has ended later, must not give way to this one.
    const isOutdated = [...this.#running.values()].some(one => this.#tenantOf(one)?.token === tenant.token)
    const isSilent = isOutdated || pinnedVersionOf(instance.definition.core) !== undefined
    const places = (found ?? []).map(place => (isSilent && place.when === 'serving' ? forNoticeOnly(place) : place))
    if (places.length > 0) void this.#store(tenant, places).catch(warn)
  }

  async setAside(sandbox: string, instance: KnownInstance | undefined): Promise<void> {
    const { host, labeller } = this.#parts
    // The directory of a container has only Waiter's files.
    if (instance?.definition.effective.image !== undefined) return
    await host.directories.aside.take(sandbox, instance && labeller.describeHome(instance.definition, instance.record))
  }

  forget(instance: ObservedInstance): void {
    this.#running.delete(instance.record.instanceId)
    this.#memoryOf(instance)?.starts.end(instance.record.instanceId, this.#parts.host.clock.wallMs())
    this.#parts.releaseFiles?.forget(instance)
    this.#parts.labeller.pinned.forget(instance.record.instanceId)
  }

  async finish(instance: ObservedInstance): Promise<string | undefined> {
    const stored = Promise.withResolvers<unknown>()
    const finishing = this.#memoryOf(instance)?.finishing
    finishing?.add(stored.promise)
    void stored.promise.then(() => finishing?.delete(stored.promise))
    const line = await this.#finish(instance, stored.resolve)
    stored.resolve(undefined)
    return line
  }

  async #finish(
    instance: ObservedInstance,
    onStoring: (storing: Promise<unknown>) => void,
  ): Promise<string | undefined> {
    const { notes, rescue } = this.#parts
    const { definition } = instance.setup
    this.forget(instance)
    void this.#parts.labeller.pinned.noteEnd(definition)
    const tenant = this.#tenantOf(instance)
    if (tenant === undefined) return undefined
    try {
      await rescue(definition)
      // The instances of a service share their release, so the last one stands for all.
      const isLast = ![...this.#running.values()].some(({ record }) => record.serviceId === definition.id)
      if (isLast) this.#parts.labeller.noteHealth(definition, instance.record)
      const places = await this.#list(instance, tenant, isLast)
      if (places.length === 0) return undefined
      onStoring(this.#store(tenant, places).catch(error => this.#warn(error, tenant)))
      const keep = await notes.readKeep(tenant.token).catch(() => definition.effective.keep)
      const notice = describeTemporaryFiles(tenant.token, places, keep)
      return notice && (notice.command === null ? notice.message : `${notice.message} Run: ${notice.command}`)
    } catch (error) {
      this.#warn(error, tenant)
      return undefined
    }
  }

  async dropCaches(sandbox: string): Promise<void> {
    const { written } = await survey(sandbox, { place: 'home', except: OUTPUT_FILES })
    const caches = written.filter(isCache).map(({ path }) => path)
    await prune(sandbox, caches)
  }

  wantsFiles(definition: ServiceDefinition): boolean {
    const { notes } = this.#parts
    const token = notes.tokenOf(definition)
    return token !== undefined && notes.peekKeep(token)?.length !== 0
  }

  /** Looks at the oldest instance of each service, and tells the node that has asked. */
  async #answer(tenant: Tenant, id: string): Promise<void> {
    const { host, notes } = this.#parts
    const own = [...this.#running.values()].filter(instance => {
      if (instance.setup.definition.effective['run-as-user'] !== tenant.user) return false
      const other = this.#tenantOf(instance)
      return other?.token === tenant.token
    })
    const memory = this.#memories.get(nameTenant(tenant.token, tenant.user))
    if (own.length === 0 && memory === undefined) return
    await Promise.all(memory?.finishing ?? [])
    if (own.length > 0) await this.#parts.releaseFiles?.catchUp(tenant).catch(error => this.#warn(error, tenant))
    const places: SeenPlace[] = []
    for (const [oldest] of Map.groupBy(own, ({ record }) => record.serviceId).values())
      places.push(...(await this.#list(oldest!, tenant, true)))
    await notes.update(tenant, record => ({
      ...addPlaces(record, places, { host: host.hostId, nowMs: host.clock.wallMs() }),
      ...(record.look?.id === id && {
        look: { ...record.look, instances: { ...record.look.instances, [host.hostId]: own.length } },
      }),
    }))
  }

  /** Looks at each service in turn, so that a store is found while several instances run on it. */
  async #patrol(): Promise<void> {
    const { clock, signal } = this.#parts.host
    this.#isPatrolling = true
    while (!signal.aborted && [...this.#running.values()].some(isPatrolled)) {
      await sleep(clock, PATROL_MS.shared, signal)
      for (const instance of this.#listDue()) {
        const [tenant, beganMs] = [
          this.#running.has(instance.record.instanceId) && this.#tenantOf(instance),
          clock.nowMs(),
        ]
        if (!tenant || signal.aborted) continue
        this.#lookedAtMs.set(instance, beganMs)
        const warn = (error: unknown): undefined => void this.#warn(error, tenant)
        // An upgrade alone must restart nothing, so the files of an adopted instance wait for a write or another look.
        const afterMs = instance.record.startedAtMs < this.#openedAtMs ? this.#openedAtMs : 0
        const places = (await this.#list(instance, tenant, true, afterMs).catch(warn)) ?? []
        const tookMs = clock.nowMs() - beganMs
        if (places.length > 0) await this.#store(tenant, places).catch(warn)
        await sleep(clock, tookMs * PATROL_PAUSE, signal)
      }
    }
    this.#isPatrolling = false
  }

  #listDue(): readonly ObservedInstance[] {
    const nowMs = this.#parts.host.clock.nowMs()
    const patrolled = [...this.#running.values()].filter(isPatrolled)
    return [...Map.groupBy(patrolled, one => this.#memoryOf(one)).values()].flatMap(all => {
      const dueMs = nowMs - (all.length > 1 ? PATROL_MS.shared : PATROL_MS.alone)
      const own = all.filter(({ record }) => record.healthyAtMs !== null)
      const oldest = Array.from(Map.groupBy(own, ({ record }) => record.serviceId).values(), ([first]) => first!)
      return oldest.filter(one => (this.#lookedAtMs.get(one) ?? dueMs) <= dueMs)
    })
  }

  #memoryOf({ setup: { definition } }: { readonly setup: Pick<Writer['setup'], 'definition'> }): Memory | undefined {
    if (definition.effective.release === undefined) return undefined
    const token = this.#tokens.get(definition) ?? this.#parts.notes.tokenOf(definition)
    if (token === undefined) return undefined
    this.#tokens.set(definition, token)
    const name = nameTenant(token, definition.effective['run-as-user'])
    const memory = this.#memories.get(name) ?? newMemory()
    this.#memories.setNewest(name, memory)
    return memory
  }

  async #store(tenant: Tenant, places: readonly SeenPlace[]): Promise<void> {
    const { host, notes } = this.#parts
    const here = { host: host.hostId, nowMs: host.clock.wallMs() }
    const cached = notes.find(tenant)
    if (cached !== undefined && addPlaces(cached, places, here) === cached) return
    await notes.update(tenant, record => addPlaces(record, places, here))
  }

  #list(instance: ObservedInstance, tenant: Tenant, withRelease: boolean, afterMs = 0): Promise<readonly SeenPlace[]> {
    const { host, notes, findDataDirectory } = this.#parts
    const { definition, sandbox } = instance.setup
    const { id, core, effective } = definition
    return this.#lanes.run(tenant.user, host.signal, async () => {
      if (instance.workload.listWritten !== undefined) return await instance.workload.listWritten()
      const { starts, stores } = this.#memoryOf(instance) ?? newMemory()
      const look = { definition, record: instance.record, stores, afterMs }
      const isWanted = withRelease && effective.release !== undefined
      const name = isWanted ? host.directories.findUsedBy(nameTenant(tenant.token, tenant.user), id) : undefined
      const data = isWanted && effective.keep?.length ? findDataDirectory(definition) : undefined
      const code = await listCode(look, host.directories, name, usesFixedDirectory(effective) ? data : undefined)
      // The record still knows the starts from before this process.
      const noted = notes.find(tenant)?.places?.filter(one => one.host === host.hostId) ?? []
      const earlier = noted.flatMap(({ start }) => (start ? [start] : []))
      const isEnded = !this.#running.has(instance.record.instanceId)
      const unkept = [
        ...(await placeHome(look, sandbox, code.sources)).map(place => this.#describeHome(place, sandbox, isEnded)),
        ...(await placeCode(look, code, [...starts.list(effective.release), ...earlier])),
      ]
      const isShared = data !== undefined && !effective['single-instance']
      const kept = isShared ? await placeKept(look, data, code.sources, starts.list(), noted) : []
      if (pinnedVersionOf(core) !== undefined && !this.#parts.labeller.pinned.isOpen(definition)) return kept
      // The leader must not take a tag's files for those of the latest version.
      return [...(pinnedVersionOf(core) === undefined ? unkept : unkept.map(forNoticeOnly)), ...kept]
    })
  }

  #describeHome(place: SeenPlace, sandbox: string, isEnded: boolean): SeenPlace {
    if (place.when !== 'serving') return place
    return { ...place, source: this.#parts.host.directories.aside.findLabel(sandbox)?.id, ...(isEnded && { isEnded }) }
  }

  /**
   * Returns undefined for an instance that has never served, for a service that no single token names, and for a
   * closed pinned one that shares no kept paths with its token.
   */
  #tenantOf({ setup: { definition, sandbox }, record }: Writer): Tenant | undefined {
    // The label still knows the token when the record of the service has gone.
    const token = this.#parts.labeller.labelInstance(sandbox, definition, record)
    const isClosed = pinnedVersionOf(definition.core) !== undefined && !this.#parts.labeller.pinned.reclaim(definition)
    const isApart = isClosed && !definition.effective.keep?.length
    return token === undefined || record.healthyAtMs === null || isApart
      ? undefined
      : { token, user: definition.effective['run-as-user'] }
  }

  #warn(error: unknown, { token }: Tenant): void {
    const { log, signal } = this.#parts.host
    if (!signal.aborted) log.warn({ err: error, token }, 'cannot take note of the files that an instance has written')
  }
}

/** The leader acts only on places that tell when they were written. */
function forNoticeOnly({ path, files }: SeenPlace): SeenPlace {
  return { path, files }
}

function newMemory(): Memory {
  return { starts: new StartTimes(), stores: new StoreSearch(), finishing: new Set() }
}

/** A single instance needs no watching, and neither does a token whose owner wants nothing kept. */
function isPatrolled({ setup: { definition } }: Writer): boolean {
  const { release, image, keep, 'single-instance': isSingle } = definition.effective
  return release !== undefined && image === undefined && keep?.length !== 0 && isSingle !== true
}

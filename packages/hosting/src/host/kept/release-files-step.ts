import { isDeepStrictEqual } from 'node:util'
import type { Tenant } from '@waiter/applications'
import type { Millis } from '@waiter/base'
import type { ObservedInstance, PendingStart, StartAdditions, StartStep } from '@waiter/drivers/process-parts'
import { waitAtMost } from '@waiter/schedulers/driver'
import { pinnedVersionOf, type ServiceDefinition } from '@waiter/services'
import { listAutomaticPaths, overlaps } from '@waiter/services/data'
import { FetchAttempts } from '../releases/fetch-attempts.ts'
import type { Preference, ReleaseHost } from '../releases/release-host.ts'
import { nameTenant, tenantOf } from '../releases/release-place.ts'
import type { FileNotes } from './file-notes.ts'
import { listRunning } from './find-copies.ts'
import { KeepWork } from './keep-work.ts'
import { describeKeeping } from './keeping.ts'
import { hasView, isFilled, isLinked } from './kept-layout.ts'
import { PinnedViews } from './pinned-views.ts'
import { listBesideCode } from './plan-links.ts'
import { locateShipment, nameShipment, readShipped, type Shipment } from './shipped-state.ts'

const ACTION = "bring the release's files into its kept paths"
/** A rollback or a withdrawal may start and stop nothing, so the host looks often while versions overlap. */
const REVIEW_MS = { overlap: 100, otherwise: 5_000 }
/** How long a version counts as running while its instance waits for its turn to start. */
const START_MS_MAX = 60_000
/** A start does not wait longer for the store to take a list of conflicts. */
const NOTE_MS_MAX = 1_000
const NAME_CHARS_MAX = 200

/** A version of a token, with the kept paths in which it must see its release's files. */
interface Version {
  readonly definition: ServiceDefinition
  readonly dataDirectory: string
  readonly shipment: Shipment
  readonly paths: readonly string[]
}

/** Somebody waits for the decision, so it must not rest on an old copy of the store. */
interface Demand {
  /** The paths for which the owner has asked for the release's copy. */
  readonly taken?: readonly string[] | undefined
}

interface Site {
  /** The running versions by instance, and the starting ones by service, in the order of their starts. */
  readonly versions: Map<string, Version & { readonly untilMs: Millis }>
  /** The end of the last decision. Each waits for the one before. */
  turn: Promise<unknown>
  cancelReview?: () => void
}

/**
 * Makes the release's own files follow in the paths that Waiter chose to keep. Of the versions that run or start on this
 * host, those paths have the files of the one that the token prefers. A pinned service gets views instead. This is the last start step, so that a version
 * which cannot start changes nothing.
 */
export class ReleaseFilesStep implements StartStep {
  readonly #host: ReleaseHost
  readonly #dataDir: string
  readonly #notes: FileNotes
  readonly #attempts: FetchAttempts
  readonly #views: PinnedViews
  /** The tenants that have such a version. */
  readonly #sites = new Map<string, Site>()

  /** @param dataDir the directory of the host's scheduler */
  constructor(host: ReleaseHost, dataDir: string, notes: FileNotes) {
    this.#host = host
    this.#dataDir = dataDir
    this.#notes = notes
    this.#attempts = new FetchAttempts(host)
    this.#views = new PinnedViews(host)
  }

  appliesTo({ effective }: ServiceDefinition): boolean {
    return effective.image === undefined && effective.release !== undefined
  }

  async prepare(start: PendingStart): Promise<StartAdditions> {
    const { definition, earlier, isInstance, isReleaseStep } = start
    const { clock, directories } = this.#host
    this.#attempts.endPauseFor(start)
    if (pinnedVersionOf(definition.core) !== undefined) {
      await this.#views.update(definition, earlier?.dataDirectory)
      return {}
    }
    const version = this.#describe(definition, earlier?.dataDirectory)
    if (version === undefined) return {}
    const { tenant } = describeKeeping(definition)
    if (isReleaseStep) await this.#bring(version).finally(() => this.#remove(undefined, definition))
    else if (isInstance) {
      const site = this.#add(definition.id, { ...version, untilMs: clock.nowMs() + START_MS_MAX })
      await this.#review(tenantOf(definition), site, { taken: this.#notes.find(tenant)?.take }).catch(error => {
        this.#remove(definition.id, definition)
        throw error
      })
      await this.#views.collect(version)
    }
    // A task must not take the files from an instance, and the owner of a full disk needs one to make room.
    else if (isDue(version) && (await listRunning(this.#dataDir, directories, tenant)).length === 0)
      await this.#bring(version).catch(error => this.#warn(error, definition))
    return {}
  }

  /** Takes note of an instance that was launched or adopted. */
  follow({ record, setup: { definition } }: Pick<ObservedInstance, 'record' | 'setup'>): void {
    try {
      if (pinnedVersionOf(definition.core) !== undefined) {
        const dataDirectory = this.#host.directories.signposts.findDataDirectory(tenantOf(definition))
        this.#views.follow(record.instanceId, definition, dataDirectory)
        return
      }
      const starting = this.#sites.get(tenantOf(definition))?.versions.get(definition.id)
      const version = starting ?? (this.appliesTo(definition) ? this.#describe(definition) : undefined)
      if (version === undefined) return
      this.#add(record.instanceId, { ...version, untilMs: Number.POSITIVE_INFINITY })
      this.#remove(definition.id, definition)
    } catch (error) {
      this.#warn(error, definition)
    }
  }

  forget({ record, setup }: Pick<ObservedInstance, 'record' | 'setup'>): void {
    this.#views.forget(record.instanceId)
    this.#remove(record.instanceId, setup.definition)
  }

  /** Decides now, for a command that has changed the token and must not end before the files are right. */
  async catchUp({ token, user }: Tenant): Promise<void> {
    const site = this.#sites.get(nameTenant(token, user))
    if (site !== undefined) await this.#review(nameTenant(token, user), site, {})
  }

  /** A version from before a path was kept reaches that path too, if its release directory has got a link or a view. */
  #describe(definition: ServiceDefinition, ownDirectory?: string): Version | undefined {
    const { directories } = this.#host
    const { id, effective } = definition
    const tenant = tenantOf(definition)
    const dataDirectory = ownDirectory ?? directories.signposts.findDataDirectory(tenant)
    if (dataDirectory === undefined) return undefined
    const automatic = listBesideCode(listAutomaticPaths(effective))
    const later = [...readShipped(dataDirectory).keys()].filter(
      path => !effective.keep?.some(one => overlaps(one, path)),
    )
    if (automatic.length + later.length === 0) return undefined
    const name = directories.findUsedBy(tenant, id) ?? directories.find(tenant, effective.release!)
    if (name === undefined) return undefined
    const shipment = locateShipment(directories, name)
    const isReached = (path: string): boolean =>
      isLinked(shipment.directory, dataDirectory, path) || hasView(shipment.directory, path)
    const paths = [...automatic, ...later.filter(isReached)]
    return paths.length === 0 ? undefined : { definition, dataDirectory, shipment, paths }
  }

  #add(key: string, version: Version & { readonly untilMs: Millis }): Site {
    const tenant = tenantOf(version.definition)
    const site = this.#sites.getOrInsertComputed(tenant, () => ({ versions: new Map(), turn: Promise.resolve() }))
    site.versions.set(key, version)
    return site
  }

  /** Forgets a version, if one is named, and decides again. */
  #remove(key: string | undefined, definition: ServiceDefinition): void {
    const site = this.#sites.size === 0 ? undefined : this.#sites.get(tenantOf(definition))
    if (key !== undefined) site?.versions.delete(key)
    if (site !== undefined) this.#reviewAfter(0, tenantOf(definition), site)
  }

  #reviewAfter(delayMs: number, tenant: string, site: Site): void {
    const { clock, signal, log } = this.#host
    site.cancelReview?.()
    site.cancelReview = clock.schedule(delayMs, () => {
      if (!signal.aborted) this.#review(tenant, site).catch(err => log.warn({ err, tenant }, `cannot ${ACTION}`))
    })
  }

  #review(tenant: string, site: Site, demand?: Demand): Promise<void> {
    const { clock } = this.#host
    const decide = async (): Promise<void> => {
      for (const [key, { untilMs }] of site.versions) if (untilMs < clock.nowMs()) site.versions.delete(key)
      let delayMs = REVIEW_MS.otherwise
      try {
        if (await this.#settle([...site.versions.values()], demand)) delayMs = REVIEW_MS.overlap
      } finally {
        if (site.versions.size > 0) this.#reviewAfter(delayMs, tenant, site)
        else if (this.#sites.get(tenant) === site) this.#sites.delete(tenant)
      }
    }
    const decided = site.turn.then(decide)
    site.turn = decided.catch(() => undefined)
    return decided
  }

  /** Returns true if the decision may soon be another one. */
  async #settle(all: readonly Version[], demand: Demand | undefined): Promise<boolean> {
    const versions = [...new Map(all.map(one => [one.definition.id, one])).values()]
    if (versions.length === 0 || (demand?.taken === undefined && !versions.some(isDue))) return false
    const { token } = describeKeeping(versions[0]!.definition).tenant
    const choose = async (confirms: boolean) =>
      chooseVersion(versions, await this.#host.readPreference?.(token, confirms))
    // This node's copy of the store may lag, so it only says when to ask the leader.
    const guess = demand === undefined ? await choose(false) : undefined
    const chosen = demand !== undefined || (guess !== undefined && isDue(guess)) ? await choose(true) : guess
    if (chosen !== undefined) await this.#bring(chosen, demand?.taken)
    return chosen === undefined || versions.length > 1
  }

  async #bring(version: Version, taken?: readonly string[]): Promise<void> {
    const { definition, dataDirectory, shipment } = version
    if (taken === undefined && !isDue(version)) return
    const { findIdentity, clock, log } = this.#host
    const identity = await findIdentity(definition.effective['run-as-user'])
    const keeping = { ...describeKeeping(definition), identity, dataDirectory, release: undefined, isAlone: false }
    const paths = version.paths.filter(path => isFilled(dataDirectory, path))
    const found = await this.#attempts.run(definition.id, ACTION, signal =>
      KeepWork.hold(this.#host, keeping, signal, work => work.bringShipment(paths, shipment, taken ?? [])),
    )
    const { token } = keeping.tenant
    log.info({ token, release: definition.effective.release, paths }, "brought a release's files into kept paths")
    const conflicts = found.length === 0 ? undefined : found.map(name => name.slice(0, NAME_CHARS_MAX))
    if (taken === undefined && isDeepStrictEqual(this.#notes.find(keeping.tenant)?.conflicts, conflicts)) return
    const noted = this.#notes.update(keeping.tenant, record => ({
      ...record,
      conflicts,
      ...(taken && { take: undefined }),
    }))
    await waitAtMost(clock, NOTE_MS_MAX, noted)
  }

  #warn(err: unknown, { id }: ServiceDefinition): void {
    this.#host.log.warn({ err, serviceId: id }, `cannot ${ACTION}`)
  }
}

function isDue({ dataDirectory, shipment, paths }: Version): boolean {
  const present = readShipped(dataDirectory)
  return paths.some(path => present.get(path) !== nameShipment(shipment, path) && isFilled(dataDirectory, path))
}

/**
 * Chooses the version that the token prefers, or else the one that has started last. Returns undefined while a release
 * step needs the files of another one.
 */
function chooseVersion(versions: readonly Version[], preference: Preference | undefined): Version | undefined {
  const { releases = [], isStepRunning = false } = preference ?? {}
  const [first, second] = releases.map(id => versions.findLast(one => one.definition.effective.release === id))
  return isStepRunning ? first : (first ?? second ?? versions.at(-1))
}

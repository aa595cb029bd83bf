import { chmodSync, existsSync, lstatSync, mkdirSync, readdirSync, realpathSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import type { Logger, MeasureDisk, ServiceId } from '@waiter/base'
import { withReserve } from '@waiter/base/node'
import { DiskGuard, DotlessFolder, Lanes, makePassable, type UserIdentity } from '@waiter/drivers/process-parts'
import { type LocalRelease, limitsOf, type ReleaseId } from '@waiter/releases'
import type { Origin } from '../aside/aside-records.ts'
import { SetAside } from '../aside/set-aside.ts'
import { listReplacedLinks } from '../kept/kept-layout.ts'
import { Signposts } from '../kept/signposts.ts'
import { runArchiveJob } from './archive-worker.ts'
import { type Claim, Claims } from './claims.ts'
import { ReleaseFolders } from './release-folders.ts'
import { DIRECTORY_NAME, type Marker, ReleaseMarkers } from './release-markers.ts'

/** The limit on archives that one control process unpacks at once. */
const UNPACKS_MAX = 4

/** A release directory, and the claim under which it may be changed. */
export interface HeldDirectory {
  readonly name: string
  readonly identity: UserIdentity | null
  readonly claim: Claim
}

/**
 * The directories in which releases run on this host. All its control processes share them.
 *
 * ```
 * <dataDir>/releases/NAME/          the files, or a link to them (`ReleaseFolders`); only the service's user can enter it
 * <dataDir>/releases/ready/NAME     marks that directory as complete (`ReleaseMarkers`)
 * <dataDir>/releases/claims/…/      locks and temporary files (`Claims`)
 * ```
 */
export class ReleaseDirectories {
  readonly root: string
  readonly folders: ReleaseFolders
  readonly markers: ReleaseMarkers
  readonly signposts: Signposts
  readonly claims: Claims
  readonly disk: DiskGuard
  readonly aside: SetAside
  readonly #instancesDir: string
  readonly #unpacks = new Lanes(UNPACKS_MAX)
  readonly #wallMs: () => number

  /** @param dataDir the directory of the host's scheduler */
  constructor(dataDir: string, log: Logger, wallMs: () => number, measureDisk?: MeasureDisk) {
    makePassable(join(dataDir, 'releases'))
    this.root = realpathSync(join(dataDir, 'releases'))
    this.folders = new ReleaseFolders(this.root, new DotlessFolder(dataDir, log))
    this.signposts = new Signposts(this.root, () => this.folders.list())
    this.claims = new Claims(this.root, log)
    this.disk = new DiskGuard(this.root, measureDisk)
    this.#instancesDir = join(dataDir, 'instances')
    this.markers = new ReleaseMarkers(this.root)
    this.#wallMs = wallMs
    this.aside = new SetAside(dataDir, wallMs)
  }

  pathOf(name: string): string {
    return this.folders.find(name)
  }

  /** Lists the names of a tenant's complete directories. A marker outlasts a directory that somebody else has removed. */
  listOf(tenant: string): readonly string[] {
    return this.markers
      .listNames()
      .filter(name => name.startsWith(`${tenant}-`) && this.markers.read(name) && existsSync(this.pathOf(name)))
  }

  /** Lists all complete directories, the one used last first. */
  listByUse(): readonly (Marker & { readonly name: string })[] {
    const all = this.markers.listNames().flatMap(name => {
      const marker = this.markers.read(name)
      return marker === undefined ? [] : [{ ...marker, name }]
    })
    return all.sort((a, b) => b.usedAtMs - a.usedAtMs)
  }

  /** Returns undefined if the directory is not complete. */
  findMarker(name: string): Marker | undefined {
    return this.markers.read(name)
  }

  /** Finds the directory in which a service has started. */
  findUsedBy(tenant: string, service: ServiceId): string | undefined {
    return this.listOf(tenant).find(name => this.markers.read(name)?.services.includes(service))
  }

  /** Finds a tenant's directory of a release without the store, so that instances can restart without a quorum. */
  find(tenant: string, release: ReleaseId): string | undefined {
    return this.markers
      .listNames()
      .find(name => name.startsWith(`${tenant}-`) && this.markers.read(name)?.release === release)
  }

  /** Whether a service that has started in a directory still exists on this host. */
  isInUse({ services }: Marker, ignored?: ServiceId): boolean {
    return services.some(id => id !== ignored && this.#hasService(id))
  }

  /** Returns a time after which only the directory's users have changed it. Undefined if it is not complete. */
  findCompletionMs(name: string): number | undefined {
    const marker = this.markers.read(name)
    return marker && (marker.completedAtMs ?? 0)
  }

  /** Marks a directory as complete, and records its use. */
  markReady({ name, identity }: HeldDirectory, release: ReleaseId, service?: ServiceId): void {
    const earlier = this.markers.read(name)
    const others = earlier?.services.filter(id => id !== service && this.#hasService(id)) ?? []
    this.markers.write(name, {
      release,
      uid: identity?.uid ?? null,
      usedAtMs: this.#wallMs(),
      completedAtMs: this.findCompletionMs(name) ?? Date.now() + 1,
      arrivedAtMs: earlier?.release === release ? earlier.arrivedAtMs : Date.now() + 1,
      services: service === undefined ? others : [...others, service],
    })
  }

  /** Replaces the directory with the content of an archive. It is not marked as complete. */
  async unpack(held: HeldDirectory, release: LocalRelease, user: string, signal: AbortSignal): Promise<void> {
    const { name, identity, claim } = held
    const directory = claim.makeDirectory('files', identity)
    const task = { kind: 'unpack', identity, limits: limitsOf(release.record) } as const
    await this.#unpacks.run(user, signal, async () => {
      await this.disk.requireRoom(release.record)
      await this.disk.watch(signal, signal => runArchiveJob({ task, archive: release.path, directory, claim, signal }))
    })
    await this.discard(name, claim)
    this.signposts.remove(name)
    renameSync(directory, this.folders.choose(name, release.record.build?.path))
    this.folders.mendLinks(name)
  }

  /** Says what the marker knows about the writers of a directory. */
  originOf(name: string): Origin {
    const marker = this.markers.read(name)
    const fromMs = lstatSync(this.pathOf(name), { throwIfNoEntry: false })?.birthtimeMs ?? 0
    const own = marker?.completedAtMs ? { fromMs, toMs: marker.completedAtMs } : undefined
    const [tenant] = name.split('-')
    return { place: 'code', name, tenant, release: marker?.release, service: marker?.services.at(-1), own }
  }

  /**
   * Sets a directory aside. What is left of it goes among the claim's temporary files, which end with the claim.
   *
   * @param isFailedBuild says that no application has run in the directory, unless it has a marker
   */
  async discard(name: string, claim: Claim, isFailedBuild = false): Promise<void> {
    const leavesSignpost = this.signposts.isNeededFor(name)
    this.signposts.remove(name)
    await this.#remove(name, claim, isFailedBuild)
    this.folders.mendLinks(name)
    if (leavesSignpost) this.signposts.put(name)
  }

  async #remove(name: string, claim: Claim, isFailedBuild: boolean): Promise<void> {
    const origin = this.originOf(name)
    const replacedLinks = listReplacedLinks(this.pathOf(name), origin.own?.toMs ?? 0)
    await this.aside.take(this.pathOf(name), isFailedBuild && origin.release === undefined ? undefined : origin, {
      replacedLinks,
    })
    this.markers.remove(name)
    const path = this.pathOf(name)
    if (!lstatSync(path, { throwIfNoEntry: false })?.isDirectory()) return
    chmodSync(path, 0o700) // Moving a directory needs the right to write to it.
    const holder = join(claim.path, 'discarded')
    withReserve('all', () => mkdirSync(holder, { recursive: true, mode: 0o700 }))
    renameSync(path, join(holder, String(readdirSync(holder).length)))
  }

  /** Removes the signposts that have expired, and lists the names of all directories and markers. */
  sweepNames(): ReadonlySet<string> {
    const signposts = this.signposts.sweep(this.#wallMs())
    const names = this.folders.listNames().filter(name => DIRECTORY_NAME.test(name) && !signposts.has(name))
    return new Set([...names, ...this.markers.listNames()])
  }

  /** The scheduler keeps a service's folder until well after its last instance has ended. */
  #hasService(id: ServiceId): boolean {
    return existsSync(join(this.#instancesDir, id))
  }
}

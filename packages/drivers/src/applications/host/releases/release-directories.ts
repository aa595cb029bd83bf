import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
} from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Logger, MeasureDisk, ServiceId } from '@waiter/base'
import { replaceFile, withReserve } from '@waiter/base/node'
import { type LocalRelease, limitsOf, type ReleaseId } from '@waiter/releases'
import type { UserIdentity } from '../../../process/accounts.ts'
import { DiskGuard } from '../../../process/disk-guard.ts'
import { DotlessFolder } from '../../../process/dotless/dotless-folder.ts'
import { Lanes } from '../../../process/lanes.ts'
import { readBootId } from '../../../process/process-table.ts'
import { makePassable, parseJson, START_FILE } from '../../../process/state-files.ts'
import type { Origin } from '../aside/aside-records.ts'
import { SetAside } from '../aside/set-aside.ts'
import { listReplacedLinks } from '../kept/kept-layout.ts'
import { Signposts } from '../kept/signposts.ts'
import { runArchiveJob } from './archive-worker.ts'
import { type Claim, Claims } from './claims.ts'
import { ReleaseFolders } from './release-folders.ts'

/** How long a directory is kept after its last start, if no service of this host uses it. It can be unpacked again. */
export const UNUSED_DIRECTORY_KEPT_MS: number = 24 * 3_600_000
/** The limit on archives that one control process unpacks at once. */
const UNPACKS_MAX = 4
const DIRECTORY_NAME = /^[0-9a-f]+-[0-9a-f]+$/

/** The file that marks a directory as complete. */
interface Marker {
  readonly release: ReleaseId
  /** Unpacked files are not fsynced, so they are trusted only until the machine restarts. */
  readonly bootId: string
  /** The owner of the files. Null for Waiter's own user. */
  readonly uid: number | null
  readonly usedAtMs: number
  /** When the directory became complete, by the clock that dates its files. Releases before 0.4.0 omit it. */
  readonly completedAtMs?: number
  /** When the directory got `release`, which is later if a release step has added files. Releases before 0.5.0 omit it. */
  readonly arrivedAtMs?: number | undefined
  readonly services: readonly ServiceId[]
}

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
 * <dataDir>/releases/ready/NAME     marks that directory as complete
 * <dataDir>/releases/claims/…/      locks and temporary files (`Claims`)
 * ```
 */
export class ReleaseDirectories {
  readonly root: string
  readonly folders: ReleaseFolders
  readonly signposts: Signposts
  readonly claims: Claims
  readonly disk: DiskGuard
  readonly aside: SetAside
  readonly #instancesDir: string
  readonly #markersDir: string
  readonly #bootId = readBootId()
  readonly #unpacks = new Lanes(UNPACKS_MAX)
  readonly #wallMs: () => number

  /** @param dataDir the directory of the host's scheduler */
  constructor(
    dataDir: string,
    log: Logger,
    wallMs: () => number,
    measureDisk?: MeasureDisk,
    hasEarlierHosts: () => boolean = () => false,
  ) {
    makePassable(join(dataDir, 'releases'))
    this.root = realpathSync(join(dataDir, 'releases'))
    this.folders = new ReleaseFolders(this.root, new DotlessFolder(dataDir, log), hasEarlierHosts)
    this.signposts = new Signposts(this.root, () => this.folders.list())
    this.claims = new Claims(this.root, log)
    this.disk = new DiskGuard(this.root, measureDisk)
    this.#instancesDir = join(dataDir, 'instances')
    this.#markersDir = join(this.root, 'ready')
    this.#wallMs = wallMs
    this.aside = new SetAside(dataDir, wallMs)
    mkdirSync(this.#markersDir, { recursive: true, mode: 0o700 })
  }

  pathOf(name: string): string {
    return this.folders.find(name)
  }

  /** Lists the names of a tenant's complete directories. A marker outlasts a directory that somebody else has removed. */
  listOf(tenant: string): readonly string[] {
    return readdirSync(this.#markersDir).filter(
      name => name.startsWith(`${tenant}-`) && this.#readMarker(name) && existsSync(this.pathOf(name)),
    )
  }

  /** Lists all complete directories, the one used last first. */
  listByUse(): readonly (Marker & { readonly name: string })[] {
    const all = readdirSync(this.#markersDir).flatMap(name => {
      const marker = DIRECTORY_NAME.test(name) ? this.#readMarker(name) : undefined
      return marker === undefined ? [] : [{ ...marker, name }]
    })
    return all.sort((a, b) => b.usedAtMs - a.usedAtMs)
  }

  /** Returns undefined if the directory is not complete. */
  findMarker(name: string): Marker | undefined {
    return this.#readMarker(name)
  }

  /** Finds the directory in which a service has started. */
  findUsedBy(tenant: string, service: ServiceId): string | undefined {
    return this.listOf(tenant).find(name => this.#readMarker(name)?.services.includes(service))
  }

  /** Finds a tenant's directory of a release without the store, so that instances can restart without a quorum. */
  find(tenant: string, release: ReleaseId): string | undefined {
    return readdirSync(this.#markersDir).find(
      name => name.startsWith(`${tenant}-`) && this.#readMarker(name)?.release === release,
    )
  }

  /**
   * Whether the directory is complete and fits this release. Two hosts may have built the same inputs, and both results
   * then have this directory's name. The other result is replaced, unless a service still uses it.
   *
   * @param ignored a service whose use does not count, because it needs exactly this release
   */
  isReady({ name, identity }: HeldDirectory, release: ReleaseId, ignored?: ServiceId): boolean {
    const marker = this.#readMarker(name)
    if (marker === undefined || marker.uid !== (identity?.uid ?? null) || !existsSync(this.pathOf(name))) return false
    return marker.release === release || marker.services.some(id => id !== ignored && this.#hasService(id))
  }

  /** Returns a time after which only the directory's users have changed it. Undefined if it is not complete. */
  findCompletionMs(name: string): number | undefined {
    const marker = this.#readMarker(name)
    return marker && (marker.completedAtMs ?? 0)
  }

  /** Marks a directory as complete, and records its use. */
  markReady({ name, identity }: HeldDirectory, release: ReleaseId, service?: ServiceId): void {
    const earlier = this.#readMarker(name)
    const others = earlier?.services.filter(id => id !== service && this.#hasService(id)) ?? []
    const marker: Marker = {
      release,
      bootId: this.#bootId,
      uid: identity?.uid ?? null,
      usedAtMs: this.#wallMs(),
      completedAtMs: this.findCompletionMs(name) ?? Date.now() + 1,
      arrivedAtMs: earlier?.release === release ? earlier.arrivedAtMs : Date.now() + 1,
      services: service === undefined ? others : [...others, service],
    }
    replaceFile(join(this.#markersDir, name), JSON.stringify(marker), START_FILE)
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

  /** Says what the marker knows about the writers of a directory, even if the host has restarted since. */
  originOf(name: string): Origin {
    const marker = this.#readAnyMarker(name)
    const fromMs = lstatSync(this.pathOf(name), { throwIfNoEntry: false })?.birthtimeMs ?? 0
    const own = marker?.completedAtMs ? { fromMs, toMs: marker.completedAtMs } : undefined
    return {
      place: 'code',
      name,
      tenant: name.split('-')[0],
      release: marker?.release,
      service: marker?.services.at(-1),
      own,
    }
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
    rmSync(join(this.#markersDir, name), { force: true })
    const path = this.pathOf(name)
    if (!lstatSync(path, { throwIfNoEntry: false })?.isDirectory()) return
    chmodSync(path, 0o700) // Moving a directory needs the right to write to it.
    const holder = join(claim.path, 'discarded')
    withReserve('all', () => mkdirSync(holder, { recursive: true, mode: 0o700 }))
    renameSync(path, join(holder, String(readdirSync(holder).length)))
  }

  /** Removes the directories that are incomplete or unused, and those of deleted releases. */
  async sweep(isDeleted: (release: ReleaseId) => Promise<boolean>): Promise<void> {
    await this.claims.clearAbandoned()
    const isGarbage = async (name: string): Promise<boolean> => {
      const marker = this.#readMarker(name)
      return marker === undefined || this.#isUnused(marker) || (await isDeleted(marker.release))
    }
    const signposts = this.signposts.sweep(this.#wallMs())
    const names = this.folders.listNames().filter(name => !signposts.has(name))
    for (const name of new Set([...names, ...readdirSync(this.#markersDir)])) {
      await nextTurn()
      if (!DIRECTORY_NAME.test(name) || !(await isGarbage(name))) continue
      // Check again under the claim, because another process may have completed or used the directory meanwhile.
      await this.claims.holdIfFree(name, async claim => {
        if (await isGarbage(name)) await this.discard(name, claim)
      })
    }
  }

  #isUnused({ usedAtMs, services }: Marker): boolean {
    return this.#wallMs() - usedAtMs > UNUSED_DIRECTORY_KEPT_MS && !services.some(id => this.#hasService(id))
  }

  /** The scheduler keeps a service's folder until well after its last instance has ended. */
  #hasService(id: ServiceId): boolean {
    return existsSync(join(this.#instancesDir, id))
  }

  #readMarker(name: string): Marker | undefined {
    const marker = this.#readAnyMarker(name)
    return marker?.bootId === this.#bootId ? marker : undefined
  }

  #readAnyMarker(name: string): Marker | undefined {
    try {
      return parseJson(readFileSync(join(this.#markersDir, name), 'utf8')) as Marker | undefined
    } catch (cause) {
      // Any other error, such as too many open files, must not make a directory in use look incomplete.
      if ((cause as NodeJS.ErrnoException).code === 'ENOENT') return undefined
      throw cause
    }
  }
}

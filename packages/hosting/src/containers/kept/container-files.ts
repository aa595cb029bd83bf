import { createWriteStream } from 'node:fs'
import { mkdir, readdir, rename, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { setTimeout as pause } from 'node:timers/promises'
import { type Copy, placeInImage, type Tenant } from '@waiter/applications'
import { BoundedMap, ignoreAbsence, type Millis, type ServiceId } from '@waiter/base'
import type { ContainerFileHooks, EngineClient, NamedContainer } from '@waiter/drivers/container-parts'
import { unlessGone } from '@waiter/drivers/container-parts'
import { pinnedVersionOf, type ServiceDefinition } from '@waiter/services'
import { nameKept, type WrittenPlace, withoutSlash } from '@waiter/services/data'
import type { FileNotes } from '../../host/kept/file-notes.ts'
import { flushTree } from '../../host/kept/flush-tree.ts'
import type { ReleaseHost } from '../../host/releases/release-host.ts'
import { nameTenant } from '../../host/releases/release-place.ts'

/** The engine compares whole file systems for a list of changes, so a stop waits for one rarely, and not for long. */
const LISTING = { everyMs: 600_000, msMax: 3_000, servicesMax: 1_000 }
/** A stop must also work while the store has no leader. */
const READ_MS_MAX = 1_000
const SAVE_MS_MAX = 900_000
/** An archive that no start has used for this long is removed. */
const ARCHIVE_KEPT_MS = 7 * 86_400_000
const CHANGE = { modified: 0, added: 1 }
const ID_CHARS = 6

export interface SavedCopy extends Copy {
  readonly archive: string
}

interface Inspection {
  readonly Config?: { readonly WorkingDir?: string }
  readonly Mounts?: readonly { readonly Destination: string }[] | null
}

/** Lists the files that containers have written, and saves those that a later version keeps before they are removed. */
export class ContainerFiles implements ContainerFileHooks {
  readonly #client: EngineClient
  readonly #host: ReleaseHost
  readonly #notes: FileNotes
  readonly #folder: string
  readonly #nextListingMs = new BoundedMap<ServiceId, Millis>(LISTING.servicesMax)

  /** @param dataDir the directory of the host's scheduler */
  constructor(client: EngineClient, host: ReleaseHost, dataDir: string, notes: FileNotes) {
    this.#client = client
    this.#host = host
    this.#notes = notes
    this.#folder = join(dataDir, 'saved-paths')
  }

  async list({ name }: NamedContainer): Promise<readonly WrittenPlace[]> {
    const read = <Answer>(action: string): Promise<Answer | undefined> =>
      unlessGone(this.#client.json({ method: 'GET', path: `/containers/${name}/${action}`, timeoutMs: LISTING.msMax }))
    const [changes, inspection] = await Promise.all([
      read<readonly { readonly Path: string; readonly Kind: number }[] | null>('changes'),
      read<Inspection>('json'),
    ])
    const mounts = (inspection?.Mounts ?? []).map(({ Destination }) => Destination)
    // The engine does not say which paths are directories. A modified one without an extension probably is.
    const paths = (changes ?? [])
      .filter(({ Path, Kind }) => Kind === CHANGE.added || (Kind === CHANGE.modified && /\w\.\w+$/.test(Path)))
      .filter(({ Path }) => !mounts.some(mount => `${mount}/`.startsWith(`${Path}/`)))
      .map(({ Path, Kind }) => ({ path: Path, isAdded: Kind === CHANGE.added }))
    return placeInImage(paths, inspection?.Config?.WorkingDir ?? '')
  }

  async beforeRemoval(container: NamedContainer): Promise<readonly WrittenPlace[]> {
    const { definition } = container
    const token = this.#notes.tokenOf(definition)
    if (token === undefined || pinnedVersionOf(definition.core) !== undefined) return []
    const tenant = { token, user: definition.effective['run-as-user'] }
    for (const path of (await this.#readKeep(token)) ?? [])
      if (path.startsWith('/') && !keeps(definition, path)) await this.#save(container, tenant, path)
    const nowMs = this.#host.clock.nowMs()
    if (nowMs < (this.#nextListingMs.get(definition.id) ?? 0)) return []
    this.#nextListingMs.setNewest(definition.id, nowMs + LISTING.everyMs)
    return await this.list(container).catch(() => [])
  }

  async findCopies(tenant: Tenant, path: string): Promise<readonly SavedCopy[]> {
    const folder = this.#locate(tenant, path)
    const names = (await readdir(folder).catch(ignoreAbsence)) ?? []
    const describe = async (id: string): Promise<SavedCopy> => {
      const { size, mtime } = await stat(join(folder, id))
      return { id, archive: join(folder, id), bytes: size, changedAt: mtime.toISOString(), isInUse: false }
    }
    return await Promise.all((names as readonly string[]).filter(name => name.length === ID_CHARS).map(describe))
  }

  async removeCopies(tenant: Tenant, path: string): Promise<void> {
    await rm(this.#locate(tenant, path), { recursive: true, force: true })
  }

  /** Stores a path of a container as a tar archive, which exists only if it is complete. @returns false if there is no such path */
  download(name: string, path: string, archive: string, outerSignal: AbortSignal): Promise<boolean> {
    return this.#host.directories.disk.watch(outerSignal, async signal => {
      const call = { method: 'GET', path: `/containers/${name}/archive`, query: { path: withoutSlash(path) } } as const
      const content = await unlessGone(this.#client.stream({ ...call, signal }))
      if (content === undefined) return false
      try {
        await pipeline(content, createWriteStream(`${archive}.draft`, { flush: true }), { signal })
        await rename(`${archive}.draft`, archive)
        return true
      } finally {
        await rm(`${archive}.draft`, { force: true })
      }
    })
  }

  /** The order to stop can arrive before this node's copy of the store has the version that caused it. */
  async #readKeep(token: string): Promise<readonly string[] | undefined> {
    const peek = () => this.#notes.peekKeep(token)
    const late = pause(READ_MS_MAX, undefined, { ref: false }).then(peek)
    return await Promise.race([this.#notes.readKeep(token).catch(peek), late])
  }

  async #save({ name }: NamedContainer, tenant: Tenant, path: string): Promise<void> {
    const folder = this.#locate(tenant, path)
    await mkdir(folder, { recursive: true, mode: 0o700 })
    await this.download(name, path, join(folder, name.slice(-ID_CHARS)), AbortSignal.timeout(SAVE_MS_MAX))
    await flushTree(folder)
    for (const other of await readdir(this.#folder)) {
      const isOld = Date.now() - (await stat(join(this.#folder, other))).mtimeMs > ARCHIVE_KEPT_MS
      if (isOld) await rm(join(this.#folder, other), { recursive: true, force: true })
    }
  }

  #locate({ token, user }: Tenant, path: string): string {
    return join(this.#folder, nameTenant(token, user) + nameKept(path))
  }
}

export function keeps({ effective }: ServiceDefinition, path: string): boolean {
  return (effective.keep ?? []).some(one => withoutSlash(one) === withoutSlash(path))
}

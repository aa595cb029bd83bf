import { randomUUID } from 'node:crypto'
import { createReadStream, existsSync } from 'node:fs'
import { chmod, lstat, mkdir, readdir, realpath, rename } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { Readable } from 'node:stream'
import { chooseCopy, listLastingVolumes, noteTaken, type TakenCopy, type Tenant } from '@waiter/applications'
import { BoundedMap, ignoreAbsence } from '@waiter/base'
import { type HostEngine, removeContainer, unlessGone } from '@waiter/drivers/container-parts'
import { type PendingStart, removeTree, type StartAdditions, type StartStep } from '@waiter/drivers/process-parts'
import { readFirstName, renderDirectoryEntry } from '@waiter/releases'
import { dataUnavailable } from '@waiter/schedulers'
import { DATA_PROBLEMS, privateIdentityOf, type ServiceDefinition } from '@waiter/services'
import { liesIn, nameKept, withoutSlash } from '@waiter/services/data'
import type { FileNotes } from '../../host/kept/file-notes.ts'
import { readInstances } from '../../host/kept/find-copies.ts'
import { flushTree } from '../../host/kept/flush-tree.ts'
import { requireNoOverlap } from '../../host/kept/plan-fills.ts'
import { FETCH_MS_MAX, FetchAttempts } from '../../host/releases/fetch-attempts.ts'
import type { ReleaseHost } from '../../host/releases/release-host.ts'
import { nameTenant } from '../../host/releases/release-place.ts'
import { inspectImage } from '../builds/image-facts.ts'
import { type ContainerFiles, keeps } from './container-files.ts'

const DRAFT = '%%draft-'
const DRAFT_MOUNT = '/waiter/draft'
const OPEN_MODE = 0o777
const IMAGES_MAX = 1_000

export interface KeptMountsParts {
  readonly engine: HostEngine
  readonly host: ReleaseHost
  readonly files: ContainerFiles
  readonly notes: FileNotes
  /** The directory of the host's scheduler. */
  readonly dataDir: string
}

interface Filling {
  readonly tenant: Tenant
  readonly image: string
  readonly folder: string
  readonly path: string
  /** False if the container runs as the owner of a directory, who may not own the image's files. */
  readonly hasImageUser: boolean
  /** A directory for temporary files. */
  readonly scratch: string
  readonly signal: AbortSignal
}

/**
 * Gives a container its kept paths as mounts. The engine makes the first copy, through a container that never starts, so
 * the files keep their owners, and links are resolved inside the image.
 */
export class KeptMountsStep implements StartStep {
  readonly #parts: KeptMountsParts
  readonly #attempts: FetchAttempts
  /** The `VOLUME`s of images, by their ids. */
  readonly #volumes = new BoundedMap<string, readonly string[]>(IMAGES_MAX)

  constructor(parts: KeptMountsParts) {
    this.#parts = parts
    this.#attempts = new FetchAttempts(parts.host)
  }

  appliesTo({ effective }: ServiceDefinition): boolean {
    return effective.image !== undefined && (effective.keep ?? []).length > 0
  }

  async prepare(start: PendingStart): Promise<StartAdditions> {
    this.#attempts.endPauseFor(start)
    const [{ id, core, effective }, { earlier }] = [start.definition, start]
    const { host, notes } = this.#parts
    const { image = '', keptFolder = '', isOpenToImageUser, workingDirectory } = earlier ?? {}
    const hasImageUser = isOpenToImageUser === true && workingDirectory === undefined
    const folder = await realpath(keptFolder)
    const tenant = { token: privateIdentityOf(core)?.token ?? '', user: effective['run-as-user'] }
    const paths = (effective.keep ?? []).map(withoutSlash)
    await this.#requireNoInnerVolume(image, tenant, paths)
    const listUnfilled = (): readonly string[] => paths.filter(path => !existsSync(join(folder, nameKept(path))))
    if (listUnfilled().length > 0)
      await this.#attempts.run(id, 'keep the files that keep names', signal =>
        host.directories.claims.hold(`kept-${nameTenant(tenant.token, tenant.user)}`, signal, async claim => {
          requireNoOverlap(folder, await readdir(folder), tenant.token, listUnfilled())
          const taken: TakenCopy[] = []
          for (const path of listUnfilled())
            taken.push(await this.#fill({ tenant, image, folder, path, hasImageUser, scratch: claim.path, signal }))
          await notes.update(tenant, record => noteTaken(record, taken))
        }),
      )
    const keptMounts = paths.map(target => ({ source: join(folder, nameKept(target), basename(target)), target }))
    for (const { source, target } of keptMounts) await requireDirectory(source, tenant, target)
    return { keptMounts }
  }

  /** The engine would mount a volume of its own there, and remove it with the container. */
  async #requireNoInnerVolume(image: string, { token }: Tenant, paths: readonly string[]): Promise<void> {
    const { engine, host } = this.#parts
    const volumes =
      this.#volumes.get(image) ??
      listLastingVolumes(Object.keys((await inspectImage(engine.client, image, host.signal)).Config?.Volumes ?? {}))
    this.#volumes.setNewest(image, volumes)
    for (const volume of volumes) {
      const outer = paths.find(path => path !== volume && liesIn(volume, path))
      if (outer !== undefined) throw dataUnavailable(DATA_PROBLEMS.innerVolume(token, outer, volume))
    }
  }

  async #fill(filling: Filling): Promise<TakenCopy> {
    const { tenant, folder, path } = filling
    const { host, files } = this.#parts
    const { archive, taken } = await this.#chooseArchive(filling)
    for (const name of await readdir(folder)) if (name.startsWith(DRAFT)) removeTree(join(folder, name), host.log)
    const draft = join(folder, DRAFT + randomUUID())
    await mkdir(draft)
    await this.#copy(filling, draft, archive)
    await flushTree(draft)
    await rename(draft, join(folder, nameKept(path)))
    await flushTree(folder)
    await files.removeCopies(tenant, path)
    host.log.info({ token: tenant.token, path, archive }, 'began to keep a path in a data directory')
    return taken
  }

  /** A container that has not ended counts as a copy, because its files are saved when it stops. */
  async #chooseArchive({ tenant, path }: Filling): Promise<{ archive: string | undefined; taken: TakenCopy }> {
    const { files, notes, dataDir, host } = this.#parts
    const { chosen = [], places = [] } = (await notes.read(tenant)) ?? {}
    const isRunning = (await readInstances({ dataDir, tokenOf: notes.tokenOf }, tenant)).some(
      one => one.container !== undefined && !one.hasEnded && !keeps(one.definition, path),
    )
    const running = { id: 'in-use', archive: '', bytes: 0, changedAt: '', isInUse: true }
    const copies = isRunning ? [running] : await files.findCopies(tenant, path)
    const otherHosts = [
      ...new Set(places.filter(one => one.host !== host.hostId && one.path === path).map(one => one.host)),
    ]
    const decision = chooseCopy({ token: tenant.token, path, copies, otherHosts: isRunning ? [] : otherHosts, chosen })
    if (decision.kind === 'wait') throw dataUnavailable(decision.problem)
    return { archive: decision.copy?.archive, taken: decision.taken }
  }

  async #copy(filling: Filling, draft: string, archive: string | undefined): Promise<void> {
    const { tenant, path, hasImageUser, scratch, signal } = filling
    const { engine, files, host } = this.#parts
    const { client, ownerId } = engine
    const name = `waiter-keep-${ownerId}-${nameTenant(tenant.token, tenant.user)}`
    const call = { method: 'PUT', path: `/containers/${name}/archive`, timeoutMs: FETCH_MS_MAX, signal } as const
    const put = (body: Readable, into = '') =>
      client.json({ ...call, query: { path: join(DRAFT_MOUNT, into), copyUIDGID: false }, body })
    const remove = () => unlessGone(removeContainer(client, name, host.signal))
    await remove()
    try {
      await this.#createCopier(name, draft, filling)
      const source = archive ?? join(scratch, 'seed.tar')
      // Podman locks a container while it sends an archive, so the download must end before the upload begins.
      const exists = archive !== undefined || (await files.download(name, path, source, signal))
      const place = join(draft, basename(path))
      if (!exists) return await mkdir(place).then(() => chmod(place, OPEN_MODE))
      // Podman leaves the name of a volume out of its archive.
      const isNameless = (await readFirstName(source)) === '/'
      if (isNameless) await mkdir(place)
      await put(createReadStream(source), isNameless ? basename(path) : '')
      const { uid } = await requireDirectory(place, tenant, path)
      // A directory of root would be closed to an image with another USER. A rootless engine's root is Waiter's account.
      if (!hasImageUser || uid === 0 || uid === process.getuid?.())
        await put(Readable.from([renderDirectoryEntry(basename(path), OPEN_MODE)]))
    } finally {
      await remove()
    }
  }

  /** Podman fills a volume from the image only at a start, so it is told to make none. Only its own API can say that. */
  async #createCopier(name: string, draft: string, { image, signal }: Filling): Promise<void> {
    const { client } = this.#parts.engine
    const entrypoint = ['/never-runs']
    if ((await client.version()).kind === 'podman') {
      const mounts = [{ type: 'bind', source: draft, destination: DRAFT_MOUNT }]
      const body = { name, image, entrypoint, mounts, netns: { nsmode: 'none' }, image_volume_mode: 'ignore' }
      await client.json({ method: 'POST', path: '/libpod/containers/create', body, signal })
    } else {
      const HostConfig = { NetworkMode: 'none', Mounts: [{ Type: 'bind', Source: draft, Target: DRAFT_MOUNT }] }
      const body = { Image: image, Entrypoint: entrypoint, HostConfig }
      await client.json({ method: 'POST', path: '/containers/create', query: { name }, body, signal })
    }
  }
}

/** The engine would follow a link on the host. Only Waiter can write the parent, so the answer stays true. */
async function requireDirectory(place: string, { token }: Tenant, path: string): Promise<{ readonly uid: number }> {
  const stats = await lstat(place).catch(ignoreAbsence)
  if (stats?.isDirectory()) return stats
  throw dataUnavailable(DATA_PROBLEMS.noDirectory(token, path))
}

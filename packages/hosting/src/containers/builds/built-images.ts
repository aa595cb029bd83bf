import { createReadStream, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { WaiterError } from '@waiter/base'
import { replaceFile } from '@waiter/base/node'
import { type HostEngine, hasStatus, unlessGone } from '@waiter/drivers/container-parts'
import { Lanes, STATE_FILE } from '@waiter/drivers/process-parts'
import {
  hashOf,
  isReleaseId,
  type ReleaseId,
  type ReleaseRecord,
  releaseNotFound,
  shortReleaseId,
} from '@waiter/releases'
import { FETCH_MS_MAX } from '../../host/releases/fetch-attempts.ts'
import type { ReleaseHost } from '../../host/releases/release-host.ts'
import { inspectImage } from './image-facts.ts'

/** The limit on images that one control process loads at once. */
const LOADS_MAX = 2

/**
 * The built images in this host's engine. Each is a copy of a release, under a tag that has the release's hash.
 *
 * A file with the image's id is written before the engine gets the image, so that a crash leaves no image unknown.
 */
export class BuiltImages {
  readonly #engine: HostEngine
  readonly #host: ReleaseHost
  readonly #folder: string
  readonly #loads = new Lanes(LOADS_MAX)

  constructor(engine: HostEngine, host: ReleaseHost, folder: string) {
    this.#engine = engine
    this.#host = host
    this.#folder = folder
    mkdirSync(folder, { recursive: true, mode: 0o700 })
  }

  /** Returns the id of a release's image if the engine has it. This needs no store, so it also works without a quorum. */
  async find(release: ReleaseId, signal?: AbortSignal): Promise<string | undefined> {
    return (await unlessGone(inspectImage(this.#engine.client, this.#tagOf(release), signal)))?.Id
  }

  /** Returns the id that a release's image must have. @throws WaiterError if it is no image for this host */
  async requireFit(release: ReleaseId, record: ReleaseRecord | undefined): Promise<string> {
    if (record === undefined) throw releaseNotFound(release)
    const { image, architecture } = record.build ?? {}
    const here = (await this.#engine.client.version()).architecture
    if (image !== undefined && architecture === here) return image.id
    const why =
      image === undefined
        ? 'was not built from a Dockerfile. Run waiter deploy again'
        : `was built for ${architecture}, but the host is ${here}. Run waiter deploy again, or add a matching host`
    throw new WaiterError(`The release ${shortReleaseId(release)} ${why}.`, { code: 'WTR_UNFIT_HOST', status: 503 })
  }

  /** Gives the engine a release's image unless it has it, and returns the id. The archive may come from another host. */
  async provide(release: ReleaseId, user: string, signal: AbortSignal): Promise<string> {
    const found = await this.find(release, signal)
    if (found !== undefined) return found
    const { client } = this.#engine
    const id = await this.requireFit(release, await this.#host.findRecord(release))
    replaceFile(join(this.#folder, hashOf(release)), id, STATE_FILE)
    const isPresent = async (): Promise<boolean> => (await unlessGone(inspectImage(client, id, signal))) !== undefined
    if (!(await isPresent()))
      await this.#loads.run(user, signal, async () => (await isPresent()) || this.#load(release, signal))
    // The id is the hash of the image's configuration, which has the hash of each layer.
    if (!(await isPresent())) throw new Error(`the engine has not loaded it as the image ${id}`)
    await client.json({
      method: 'POST',
      path: `/images/${id}/tag`,
      query: { repo: this.#repository, tag: hashOf(release) },
      signal,
    })
    return id
  }

  /** Removes the images of deleted releases. An image that a container still uses stays until the next call. */
  async sweep(): Promise<void> {
    const { client } = this.#engine
    const { signal, findRecord } = this.#host
    for (const name of readdirSync(this.#folder)) {
      const release = `sha256:${name}`
      if (!isReleaseId(release) || (await findRecord(release)) !== undefined) continue
      const remove = (image: string) => unlessGone(client.json({ method: 'DELETE', path: `/images/${image}`, signal }))
      try {
        const id = readFileSync(join(this.#folder, name), 'utf8')
        await remove(this.#tagOf(release))
        const left = await unlessGone(inspectImage(client, id, signal))
        if (left !== undefined && (left.RepoTags ?? []).length === 0) await remove(id)
      } catch (error) {
        // Another control process of this host may have been quicker.
        if (hasStatus(error, 409) || (error as NodeJS.ErrnoException).code === 'ENOENT') continue
        throw error
      }
      rmSync(join(this.#folder, name), { force: true })
    }
  }

  async #load(release: ReleaseId, signal: AbortSignal): Promise<void> {
    const { releases, directories, log } = this.#host
    const { path, record } = await releases.get(release, signal)
    await directories.disk.requireRoom(record)
    // Podman 4.3 cannot load a compressed archive. An error of the file also destroys the last stream.
    const body = pipeline(createReadStream(path), createGunzip(), () => undefined)
    const call = {
      method: 'POST',
      path: '/images/load',
      query: { quiet: 1 },
      body,
      timeoutMs: FETCH_MS_MAX,
      signal,
    } as const
    try {
      for await (const { error } of this.#engine.client.lines<{ error?: string }>(call))
        if (error !== undefined) throw new Error(error)
    } finally {
      body.destroy()
    }
    log.info({ release }, 'loaded a built image')
  }

  get #repository(): string {
    return `waiter.invalid/${this.#engine.ownerId}`
  }

  #tagOf(release: ReleaseId): string {
    return `${this.#repository}:${hashOf(release)}`
  }
}

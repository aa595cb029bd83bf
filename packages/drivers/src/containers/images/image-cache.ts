import type { Clock, Logger, Millis } from '@waiter/base'
import { hasStatus, unlessGone } from '../api/engine-error.ts'
import type { HostEngine } from '../host-engine.ts'
import { type Content, type ListedImage, nameTag, readTag, tagRepositoryOf } from './image-names.ts'

/** Deleting the files of a large image takes a while. */
const REMOVE_MS_MAX = 120_000

interface Tagged {
  readonly id: string
  /** When the image was last known to be used. Initially, when this process learned of it. */
  usedAtMs: Millis
}

/** Knows this Waiter's tags in the engine, so that a start needs no call to find its image. */
export class ImageCache {
  readonly #engine: HostEngine
  readonly #clock: Clock
  readonly #log: Logger
  readonly #repository: string
  /** The images by their tags, without the repository. */
  readonly #tags = new Map<string, Tagged>()
  /** Counts the calls of `doubt`. The tags are current if a listing has begun after the last one. */
  #doubts = 1
  #doubtsResolved = 0
  #listing: Promise<unknown> | undefined

  constructor(engine: HostEngine, clock: Clock, log: Logger) {
    this.#engine = engine
    this.#clock = clock
    this.#log = log
    this.#repository = tagRepositoryOf(engine.ownerId)
  }

  /** Returns the id of an image if a registry has delivered it to this owner. Calls the engine only after `doubt`. */
  async find(owner: string, content: Content): Promise<string | undefined> {
    if (this.#doubtsResolved < this.#doubts) {
      this.#listing ??= this.list().finally(() => {
        this.#listing = undefined
      })
      await this.#listing
    }
    const found = this.#tags.get(nameTag(owner, content, 'open')) ?? this.#tags.get(nameTag(owner, content, 'login'))
    if (found !== undefined) found.usedAtMs = this.#clock.nowMs()
    return found?.id
  }

  /** Makes the next `find` ask the engine, because somebody may have deleted an image. */
  doubt(): void {
    this.#doubts += 1
  }

  /** Returns all images of the engine, and takes note of this Waiter's tags. */
  async list(): Promise<readonly ListedImage[]> {
    // A tag that is added during the call may be missing in the answer, and must not be forgotten.
    const missing = new Map(this.#tags)
    const doubts = this.#doubts
    const images = await this.#engine.client.json<ListedImage[] | null>({ method: 'GET', path: '/images/json' })
    for (const { Id: id, RepoTags } of images ?? [])
      for (const name of RepoTags ?? []) {
        if (!name.startsWith(`${this.#repository}:`)) continue
        const tag = name.slice(this.#repository.length + 1)
        missing.delete(tag)
        if (!this.#tags.has(tag)) this.#tags.set(tag, { id, usedAtMs: this.#clock.nowMs() })
      }
    for (const [tag, tagged] of missing) if (this.#tags.get(tag) === tagged) this.#tags.delete(tag)
    this.#doubtsResolved = doubts
    return images ?? []
  }

  /** Lets `owner` run an image that has just been pulled. */
  async grant(id: string, owner: string, content: Content, access: 'login' | 'open'): Promise<void> {
    const tag = nameTag(owner, content, access)
    await this.#engine.client.json({
      method: 'POST',
      path: `/images/${id}/tag`,
      query: { repo: this.#repository, tag },
    })
    this.#tags.set(tag, { id, usedAtMs: this.#clock.nowMs() })
  }

  /**
   * Removes the tags that have been unused for `unusedMs`. The engine deletes an image with its last name, unless a
   * container has it. Waiter deletes no image by its id, and forces nothing.
   *
   * @param used the content keys of the images that are needed
   */
  async removeUnused(used: ReadonlySet<string>, unusedMs: number, signal: AbortSignal): Promise<void> {
    await this.list()
    for (const [tag, tagged] of [...this.#tags]) {
      const name = `${this.#repository}:${tag}`
      if (used.has(readTag(name)?.content ?? '')) tagged.usedAtMs = this.#clock.nowMs()
      if (this.#clock.nowMs() - tagged.usedAtMs < unusedMs || this.#tags.get(tag) !== tagged) continue
      this.#tags.delete(tag)
      try {
        const call = { method: 'DELETE', path: `/images/${name}`, timeoutMs: REMOVE_MS_MAX, signal } as const
        await unlessGone(this.#engine.client.json(call))
        this.#log.info({ image: tagged.id }, 'removed the tag of an unused image')
      } catch (error) {
        this.#tags.set(tag, tagged)
        if (hasStatus(error, 0) || signal.aborted) throw error
        this.#log.info({ image: tagged.id, cause: String(error) }, 'the engine keeps an unused image')
      }
    }
  }
}

import { BoundedMap, type Clock, formatBytes, type Logger, type MeasureDisk } from '@waiter/base'
import { KeyedLock } from '@waiter/schedulers/driver'
import { type ImageReference, parseImageReference, type RegistryLogin } from '@waiter/services/images'
import { type DiskGuard, DiskShortage } from '../../process/disk-guard.ts'
import { Lanes } from '../../process/lanes.ts'
import type { EngineClient } from '../api/engine-client.ts'
import { EngineError, unlessGone } from '../api/engine-error.ts'
import { guardEngineDisk, type StorageInfo } from './engine-disk.ts'
import type { ImageCache } from './image-cache.ts'
import {
  belongsToOthers,
  type ListedImage,
  listDigests,
  namesLocalSource,
  planRestore,
  renderName,
} from './image-names.ts'
import { explainPull, pullFailed } from './pull-errors.ts'
import { type PullLine, PullProgress } from './pull-progress.ts'

export const PULLS_MAX = 4
/** One user's slow registry must leave room for the pulls of others. */
export const PULLS_PER_OWNER_MAX = 2
const OWNERS_MAX = 1_000

export interface ImagePullerOptions {
  readonly client: EngineClient
  readonly cache: ImageCache
  /** @throws WaiterError if the login cannot be decrypted */
  readonly findLogin: (owner: string, registry: string) => RegistryLogin | undefined
  /** The time for one pull, without the wait for its turn. */
  readonly pullMsMax: number
  readonly imageBytesMax: number
  /** Measures the disk. Tests replace it. */
  readonly measureDisk?: MeasureDisk | undefined
  readonly clock: Clock
  readonly log: Logger
}

export interface PullOrder {
  readonly owner: string
  /** The image as a token names it. */
  readonly reference: string
  readonly signal: AbortSignal
  readonly onProgress?: ((text: string) => void) | undefined
}

export interface PulledImage {
  /** The engine's id of the image. */
  readonly id: string
  readonly digest: string
  /** The reference with the digest. */
  readonly pinned: string
}

/** @throws WaiterError WTR_IMAGE_PULL_FAILED if the text is not the name of an image */
export function requireReference(text: string): ImageReference {
  const reference = parseImageReference(text)
  if (reference !== undefined) return reference
  throw pullFailed(
    `${JSON.stringify(text)} is not the name of an image.`,
    'Write it in lower case, like ghcr.io/acme/shop:7. The id of a local image is not allowed.',
  )
}

/** Pulls images for their owners, within the host's limits. */
export class ImagePuller {
  readonly #options: ImagePullerOptions
  readonly #lanes = new Lanes(PULLS_MAX)
  readonly #ownerLanes = new BoundedMap<string, Lanes>(OWNERS_MAX)
  /** A pull changes the engine's names in its repository for a moment, so those of one repository take turns. */
  readonly #repositories = new KeyedLock()
  #disk: DiskGuard | undefined

  constructor(options: ImagePullerOptions) {
    this.#options = options
  }

  /**
   * Returns an image that the owner may run. The registry is always asked for a tag, and is asked for a digest unless
   * it has given that to this owner before.
   *
   * @throws WaiterError WTR_IMAGE_PULL_FAILED, an `EngineError` during an outage, or the signal's reason
   */
  async pull(order: PullOrder): Promise<PulledImage> {
    const { owner, signal, reference: text } = order
    const reference = requireReference(text)
    if (namesLocalSource(reference))
      throw pullFailed(
        `${text} does not name an image in a registry.`,
        'Push the image to a registry, or ask the operator to list it in scheduler-config.containers.local-images.',
      )
    const cached = await this.#findCached(order, reference)
    if (cached !== undefined) return cached
    order.onProgress?.(`Waiting to pull ${text}.`)
    const own = this.#ownerLanes.get(owner) ?? new Lanes(PULLS_PER_OWNER_MAX)
    this.#ownerLanes.setNewest(owner, own)
    const inTurn = async (): Promise<PulledImage> =>
      (await this.#findCached(order, reference)) ??
      (await this.#lanes.run(owner, signal, () => this.#pull(order, reference)))
    return await own.run(owner, signal, () => this.#repositories.run(reference.repository, inTurn))
  }

  async #findCached(order: PullOrder, { repository, digest }: ImageReference): Promise<PulledImage | undefined> {
    if (digest === undefined) return undefined
    const id = await this.#options.cache.find(order.owner, { repository, digest })
    return id === undefined ? undefined : { id, digest, pinned: order.reference }
  }

  async #pull(order: PullOrder, reference: ImageReference): Promise<PulledImage> {
    const { client, cache, findLogin, imageBytesMax, log } = this.#options
    const { owner, reference: image } = order
    const { registry, repository } = reference
    const login = findLogin(owner, registry)
    try {
      const before = await cache.list()
      const reported = await this.#downloadWithinLimits(order, reference, login)
      const pulled = await client.json<ListedImage>({ method: 'GET', path: `/images/${renderName(reference)}/json` })
      try {
        const digest = reference.digest ?? reported ?? listDigests(pulled, repository)[0]
        if (digest === undefined) throw explainPull({ image, registry, owner, login }, 'the engine reports no digest')
        if (Number(pulled.Size) > imageBytesMax) throw this.#tooLarge(image)
        if (belongsToOthers({ pulled, before: before.find(({ Id }) => Id === pulled.Id) }, owner, repository))
          throw pullFailed(
            `${image} is identical to an image of the operator or of another user that this host has under another name.`,
            'Pull it from its original repository, or build an image of your own.',
          )
        await cache.grant(pulled.Id, owner, { repository, digest }, login === undefined ? 'open' : 'login')
        log.info({ image, digest, owner }, 'pulled an image')
        return { id: pulled.Id, digest, pinned: reference.digest === undefined ? `${image}@${digest}` : image }
      } finally {
        await this.#restoreName(reference, pulled.Id, before).catch(err =>
          log.warn({ err, image }, 'cannot remove the name under which an image was pulled'),
        )
      }
    } catch (error) {
      const isRefusal = error instanceof EngineError && error.httpStatus !== 0
      throw isRefusal ? explainPull({ image, registry, owner, login }, error.reason) : error
    }
  }

  async #downloadWithinLimits(
    order: PullOrder,
    reference: ImageReference,
    login: RegistryLogin | undefined,
  ): Promise<string | undefined> {
    const { client, clock, pullMsMax, measureDisk } = this.#options
    const image = order.reference
    this.#disk ??= guardEngineDisk(await client.json<StorageInfo>({ method: 'GET', path: '/info' }), measureDisk)
    const late = new AbortController()
    const cancelTimer = clock.schedule(pullMsMax, () =>
      late.abort(
        pullFailed(
          `The pull of ${image} took longer than ${pullMsMax / 1_000} s.`,
          "Check the host's network, or ask the operator to raise scheduler-config.containers.pull-timeout-secs.",
        ),
      ),
    )
    try {
      // Waiter cannot measure the disk of an engine in a virtual machine, and then pulls without this limit.
      await this.#disk.requireRoom({ unpackedBytes: 0, entries: 0 }).catch(error => {
        if (error instanceof DiskShortage) throw error
      })
      const limited = AbortSignal.any([order.signal, late.signal])
      return await this.#disk.watch(limited, signal => this.#download({ ...order, signal }, reference, login))
    } catch (error) {
      if (!(error instanceof DiskShortage)) throw error
      throw pullFailed(`The host has no room for ${image}: ${error.message}.`, 'Ask the operator to free disk space.')
    } finally {
      cancelTimer()
    }
  }

  /** @returns the digest, if the engine has reported it */
  async #download(
    { reference: image, owner, signal, onProgress }: PullOrder,
    { registry, repository, tag, digest }: ImageReference,
    login: RegistryLogin | undefined,
  ): Promise<string | undefined> {
    const { client, pullMsMax, imageBytesMax } = this.#options
    const progress = new PullProgress()
    onProgress?.(progress.describe(image))
    const headers = login === undefined ? {} : { 'x-registry-auth': encodeLogin(registry, login) }
    // The signal has the real limit. This one is later, because reaching it would count as an outage of the engine.
    const common = { headers, timeoutMs: pullMsMax * 2, signal }
    // Docker pulls a digest that it has cached without asking the registry, and so without checking the login.
    if (digest !== undefined && (await client.version()).kind === 'docker')
      await client.json({ ...common, method: 'GET', path: `/distribution/${repository}@${digest}/json` })
    const query = { fromImage: repository, tag: digest ?? tag }
    const lines = client.lines<PullLine>({ ...common, method: 'POST', path: '/images/create', query })
    for await (const line of lines) {
      // Podman reports all errors in this way, and Docker those after the manifest.
      if (line.error !== undefined) throw explainPull({ image, registry, owner, login }, line.error)
      progress.add(line)
      if (progress.totalBytes > imageBytesMax) throw this.#tooLarge(image)
      onProgress?.(progress.describe(image))
    }
    return progress.digest
  }

  async #restoreName(reference: ImageReference, id: string, before: readonly ListedImage[]): Promise<void> {
    const { client } = this.#options
    const { kind } = await client.version()
    const { removesName, tagsAgain } = planRestore(reference, { id, kind }, before)
    const query = { repo: reference.repository, tag: reference.tag }
    if (removesName) await unlessGone(client.json({ method: 'DELETE', path: `/images/${renderName(reference)}` }))
    if (tagsAgain !== undefined) await client.json({ method: 'POST', path: `/images/${tagsAgain}/tag`, query })
  }

  #tooLarge(image: string): Error {
    return pullFailed(
      `The image ${image} is larger than ${formatBytes(this.#options.imageBytesMax)}.`,
      'Use a smaller image, or ask the operator to raise scheduler-config.containers.image-bytes-max.',
    )
  }
}

/** Engines expect the URL-safe alphabet with padding, which Node's `base64url` omits. */
function encodeLogin(serveraddress: string, login: RegistryLogin): string {
  const text = Buffer.from(JSON.stringify({ ...login, serveraddress })).toString('base64')
  return text.replaceAll('+', '-').replaceAll('/', '_')
}

import {
  type BackoffLimits,
  BoundedMap,
  type Clock,
  computeRetryMs,
  type Logger,
  type Millis,
  type ServiceId,
  WaiterError,
} from '@waiter/base'
import { BUILT_IMAGE, ordinaryIdOf, type ServiceDefinition } from '@waiter/services'
import { isPinOf } from '../../images/pins.ts'
import type { EngineClient } from '../api/engine-client.ts'
import { unlessGone } from '../api/engine-error.ts'
import type { HostPins } from './host-pins.ts'
import { isListedLocal, type ListedImage, renderName } from './image-names.ts'
import { type ImagePuller, type PulledImage, type PullOrder, requireReference } from './image-puller.ts'
import { pullFailed } from './pull-errors.ts'

/** The pauses after failed pulls. The scheduler retries every second, which is too often for a registry. */
const PAUSE: BackoffLimits = { firstMs: 2_000, maxMs: 60_000 }
const SERVICES_MAX = 10_000

/** The facts about a service that decide which image it gets. */
export interface ImageUse {
  readonly serviceId: ServiceId
  /** The id under which the service's digest is stored. */
  readonly pinId: ServiceId
  /** The service's `run-as-user`. */
  readonly owner: string
  readonly image: string
}

/** Returns undefined for a service without an image, and for a built image, which comes from its release. */
export function imageUseOf(definition: ServiceDefinition): ImageUse | undefined {
  const { image, 'run-as-user': owner } = definition.effective
  if (image === undefined || image === BUILT_IMAGE) return undefined
  return { serviceId: definition.id, pinId: ordinaryIdOf(definition), owner, image }
}

export type ProvidedImage = Pick<PulledImage, 'id' | 'pinned'>

export interface ServiceImagesOptions {
  readonly client: EngineClient
  readonly puller: Pick<ImagePuller, 'pull'>
  readonly pins: HostPins
  /** The entries of `local-images`. */
  readonly localImages: readonly string[]
  /** Called when the answer of `describe` may have changed. */
  readonly onNews: () => void
  readonly signal: AbortSignal
  readonly clock: Clock
  readonly log: Logger
}

interface Failure {
  readonly owner: string
  readonly error: WaiterError
  readonly count: number
  untilMs: Millis
}

/** Provides each service with its pinned image on this host. */
export class ServiceImages {
  readonly #options: ServiceImagesOptions
  readonly #jobs = new Map<ServiceId, Promise<ProvidedImage>>()
  readonly #progress = new Map<ServiceId, string>()
  readonly #failures = new BoundedMap<ServiceId, Failure>(SERVICES_MAX)
  /** The pins with which a start has failed. If such a pin is tentative, the next start looks the tag up again. */
  readonly #suspects = new BoundedMap<ServiceId, string>(SERVICES_MAX)

  constructor(options: ServiceImagesOptions) {
    this.#options = options
  }

  /** Returns the service's image. A cached, pinned image needs no call to the store, the engine or the registry. */
  provide(use: ImageUse): Promise<ProvidedImage> {
    const { serviceId } = use
    const failure = this.#failures.get(serviceId)
    if (failure !== undefined && this.#options.clock.nowMs() < failure.untilMs) return Promise.reject(failure.error)
    return this.#jobs.getOrInsertComputed(serviceId, () => this.#run(use).finally(() => this.#jobs.delete(serviceId)))
  }

  /** Returns an image that no service names. It is pulled unless `local-images` lists it. */
  async provideUnpinned(order: PullOrder): Promise<ProvidedImage> {
    const { puller, localImages } = this.#options
    const isLocal = isListedLocal(requireReference(order.reference), localImages)
    return await (isLocal ? this.#findLocal(order.reference) : puller.pull(order))
  }

  /** Describes the service's running or failed pull. A failure stays until the next try is under way. */
  describe(serviceId: ServiceId): { readonly text: string; readonly failed: boolean } | undefined {
    const progress = this.#progress.get(serviceId)
    const failure = this.#failures.get(serviceId)
    if (progress !== undefined) return { text: progress, failed: false }
    return failure && { text: failure.error.message, failed: true }
  }

  /** Ends the pause after a service's failed pull. */
  hurry(serviceId: ServiceId): void {
    const failure = this.#failures.get(serviceId)
    if (failure !== undefined) failure.untilMs = 0
  }

  /** Ends the pauses of all services of one user. */
  hurryOwner(owner: string): void {
    for (const failure of this.#failures.values()) if (failure.owner === owner) failure.untilMs = 0
  }

  noteFailedStart({ serviceId }: ImageUse, pinned: string): void {
    this.#suspects.setNewest(serviceId, pinned)
  }

  /** Makes the image of a healthy instance the service's final one, unless it has one. */
  async noteHealthy({ serviceId, pinId, image }: ImageUse, pinned: string): Promise<void> {
    const { pins } = this.#options
    this.#suspects.delete(serviceId)
    if (!isPinOf(pinned, image) || pins.peek(pinId, image)?.isTentative === false) return
    await pins.offer(pinId, image, { pinned, isTentative: false })
  }

  async #run(use: ImageUse): Promise<ProvidedImage> {
    const { serviceId, owner } = use
    const { clock, onNews } = this.#options
    try {
      const provided = await this.#find(use)
      if (this.#failures.delete(serviceId)) onNews()
      return provided
    } catch (error) {
      if (error instanceof WaiterError && error.code === 'WTR_IMAGE_PULL_FAILED') {
        const count = this.#failures.get(serviceId)?.count ?? 0
        const untilMs = clock.nowMs() + computeRetryMs(PAUSE, count, Math.random)
        this.#failures.setNewest(serviceId, { owner, error, count: count + 1, untilMs })
        onNews()
      }
      throw error
    } finally {
      if (this.#progress.delete(serviceId)) onNews()
    }
  }

  async #find(use: ImageUse): Promise<ProvidedImage> {
    const { serviceId, pinId, image } = use
    const { pins, localImages, log } = this.#options
    const reference = requireReference(image)
    if (isListedLocal(reference, localImages)) return await this.#findLocal(image)
    if (reference.digest !== undefined) return await this.#pull(use, image)
    const pin = pins.peek(pinId, image) ?? (await pins.read(pinId, image))
    if (pin === undefined) return await this.#pin(use)
    if (!pin.isTentative) return await this.#pull(use, pin.pinned)
    if (this.#suspects.get(serviceId) === pin.pinned) {
      this.#suspects.delete(serviceId)
      try {
        return await this.#pin(use, pin.pinned)
      } catch (error) {
        log.info({ serviceId, cause: String(error) }, 'cannot look up the tag of a failing image; keeping its digest')
      }
    }
    return await this.#pull(use, pin.pinned).catch(error => {
      this.noteFailedStart(use, pin.pinned)
      throw error
    })
  }

  /** Pulls the tag and stores its digest. If another host was faster, that host's digest counts. */
  async #pin(use: ImageUse, replaces?: string): Promise<ProvidedImage> {
    const pulled = await this.#pull(use, use.image)
    const offered = { pinned: pulled.pinned, isTentative: true }
    const { pinned } = await this.#options.pins.offer(use.pinId, use.image, offered, replaces)
    return pinned === pulled.pinned ? pulled : await this.#pull(use, pinned)
  }

  #pull({ serviceId, owner, image }: ImageUse, reference: string): Promise<ProvidedImage> {
    const { puller, signal, onNews } = this.#options
    const onProgress = (text: string): void => {
      this.#progress.set(serviceId, text.replace(reference, image))
      onNews()
    }
    return puller.pull({ owner, reference, signal, onProgress })
  }

  async #findLocal(image: string): Promise<ProvidedImage> {
    const { client } = this.#options
    // An engine would also take a short name for the start of any image's id.
    const path = `/images/${renderName(requireReference(image))}/json`
    const found = await unlessGone(client.json<ListedImage>({ method: 'GET', path }))
    if (found !== undefined) return { id: found.Id, pinned: image }
    throw pullFailed(
      `The engine of this host does not have the image ${image}.`,
      'Waiter does not pull the images in scheduler-config.containers.local-images. Build or load it on each host.',
    )
  }
}

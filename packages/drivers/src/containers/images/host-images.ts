import { setMaxListeners } from 'node:events'
import { type ServiceId, sleep } from '@waiter/base'
import type { InstanceRecord, Scheduler, SchedulerEvent } from '@waiter/schedulers'
import type { StartStep } from '../../process/start-steps.ts'
import type { HostEngine } from '../host-engine.ts'
import { HostPins } from './host-pins.ts'
import { ImageCache } from './image-cache.ts'
import { ImagePuller, type ImagePullerOptions, type PullOrder } from './image-puller.ts'
import type { ImageStore } from './image-store.ts'
import { Prefetcher } from './prefetcher.ts'
import { PullReporter } from './pull-reporter.ts'
import { type ImageUse, imageUseOf, type ProvidedImage, ServiceImages } from './service-images.ts'
import { listUsedImages, type TokenImages } from './token-images.ts'

/** The field of an instance's `extra` that has its image with the digest. */
const IMAGE_FIELD = 'container/image'
const SWEEP_EVERY_MS_MAX = 300_000
/** An image that was used this recently stays even if space is needed, because a build may be about to start from it. */
const JUST_USED_MS = 60_000

export interface HostImagesOptions extends Omit<ImagePullerOptions, 'client' | 'cache'> {
  readonly engine: HostEngine
  readonly hostId: string
  readonly store: ImageStore
  /** The entries of `local-images`. */
  readonly localImages: readonly string[]
  /** How long an image stays after its last use. */
  readonly unusedMs: number
  /** Resolves when `setToken` has been called for all tokens. No image is removed before that. */
  readonly tokensKnown: () => Promise<void>
  readonly signal: AbortSignal
}

/** The work of the control process that has the host's scheduler. The host's other control processes do none of it. */
interface Duty {
  readonly prefetcher: Prefetcher
  readonly reporter: PullReporter
  /** The services with an image that exist on this host. */
  readonly running: Map<ServiceId, ImageUse>
  /** The images of healthy instances that are not yet stored as final. */
  readonly healthy: Map<ServiceId, { readonly use: ImageUse; readonly pinned: string }>
}

/** Pulls, pins and removes the images of one host. */
export class HostImages {
  readonly #options: HostImagesOptions
  readonly #cache: ImageCache
  readonly #pins: HostPins
  readonly #services: ServiceImages
  readonly #tokens = new Map<string, TokenImages>()
  #duty: Duty | undefined

  constructor(options: HostImagesOptions) {
    const { engine, store, clock, log } = options
    const { client } = engine
    this.#options = options
    this.#cache = new ImageCache(engine, clock, log)
    const puller = new ImagePuller({ ...options, client, cache: this.#cache })
    this.#pins = new HostPins(store, clock)
    const onNews = (): void => this.#duty?.reporter.noteChange()
    this.#services = new ServiceImages({ ...options, client, puller, pins: this.#pins, onNews })
    setMaxListeners(0, options.signal)
  }

  /** The step that gives a service's containers their image. */
  get startStep(): StartStep {
    return {
      appliesTo: definition => imageUseOf(definition) !== undefined,
      checkHost: async ({ id }) => this.#services.hurry(id),
      prepare: async ({ definition }) => {
        const { id, pinned } = await this.#services.provide(imageUseOf(definition)!)
        return { image: id, extra: { [IMAGE_FIELD]: pinned } }
      },
    }
  }

  /** Provides an image that no service names, such as the base of a build. See `ImagePuller.pull`. */
  pull(order: PullOrder): Promise<ProvidedImage> {
    return this.#services.provideUnpinned(order)
  }

  /** Notes a write of a token, and pulls its latest image. Undefined means that the token needs no images. */
  setToken(token: string, images: TokenImages | undefined): void {
    const wasKnown = this.#tokens.delete(token)
    if (images !== undefined) this.#tokens.set(token, images)
    if (images?.latest !== undefined) this.#services.hurry(images.latest.serviceId)
    if (wasKnown) this.#duty?.reporter.noteChange()
    this.#duty?.prefetcher.add(token)
  }

  /** Repeats a user's failed pulls, because a login has changed. */
  noteLoginChange(owner: string): void {
    this.#services.hurryOwner(owner)
    for (const [token, { latest }] of this.#tokens) if (latest?.owner === owner) this.#duty?.prefetcher.add(token)
  }

  /** Looks after the host's images until this scheduler stops. */
  async follow(scheduler: Pick<Scheduler, 'watch'>): Promise<void> {
    const ended = new AbortController()
    const signal = AbortSignal.any([this.#options.signal, ended.signal])
    setMaxListeners(0, signal)
    const duty = this.#beginDuty(signal)
    try {
      for await (const event of scheduler.watch(signal)) this.#take(duty, event)
    } catch (error) {
      this.#options.log.warn(
        { err: error },
        'cannot follow the instances of this host; its images are not kept in order',
      )
    }
    ended.abort()
    if (this.#duty === duty) this.#duty = undefined
  }

  /** Removes the unused images now. It does nothing while the engine is down. */
  async free(): Promise<void> {
    const { tokensKnown, unusedMs, signal, log } = this.#options
    await tokensKnown()
    if (this.#duty === undefined) return
    await this.#sweep(this.#duty, signal, Math.min(unusedMs, JUST_USED_MS)).catch(error =>
      log.warn({ cause: String(error) }, 'cannot remove unused images'),
    )
  }

  #beginDuty(signal: AbortSignal): Duty {
    const { hostId, store, clock, log } = this.#options
    const findLatest = (token: string): ImageUse | undefined => this.#tokens.get(token)?.latest
    const listNews = () =>
      [...this.#tokens].flatMap(([token, { latest }]) => {
        const news = latest && this.#services.describe(latest.serviceId)
        return news === undefined ? [] : [{ token, ...news }]
      })
    const duty: Duty = {
      prefetcher: new Prefetcher({ findLatest, provide: use => this.#services.provide(use), signal, clock, log }),
      reporter: new PullReporter({ hostId, store, listNews, signal, clock, log }),
      running: new Map(),
      healthy: new Map(),
    }
    this.#duty = duty
    // Another control process may have had the scheduler, and have pulled or removed images.
    this.#cache.doubt()
    duty.reporter.noteChange()
    for (const token of this.#tokens.keys()) duty.prefetcher.add(token)
    void this.#keepSweeping(duty, signal)
    return duty
  }

  #take(duty: Duty, event: SchedulerEvent): void {
    if (event.kind === 'service-removed') duty.running.delete(event.serviceId)
    else if (event.kind === 'instance') this.#takeInstance(duty, event.instance)
    else if (event.kind === 'service') {
      const use = imageUseOf(event.definition)
      if (use === undefined) return
      duty.running.set(use.serviceId, use)
      // The start may have failed because somebody has deleted the image.
      if (event.startTrouble) this.#cache.doubt()
    } else {
      duty.running.clear()
      for (const { instances, ...service } of event.services) {
        this.#take(duty, { kind: 'service', ...service })
        for (const instance of instances) this.#takeInstance(duty, instance)
      }
    }
  }

  #takeInstance(duty: Duty, { serviceId, state, healthyAtMs, extra }: InstanceRecord): void {
    const use = duty.running.get(serviceId)
    const pinned = extra[IMAGE_FIELD]
    if (use === undefined || typeof pinned !== 'string') return
    if (state === 'failed' && healthyAtMs === null) {
      this.#cache.doubt()
      this.#services.noteFailedStart(use, pinned)
    } else if (state === 'healthy' && !duty.healthy.has(serviceId)) {
      duty.healthy.set(serviceId, { use, pinned })
      void this.#confirm(duty, use, pinned)
    }
  }

  async #confirm(duty: Duty, use: ImageUse, pinned: string): Promise<void> {
    try {
      await this.#services.noteHealthy(use, pinned)
      duty.healthy.delete(use.serviceId)
    } catch (error) {
      this.#options.log.info({ serviceId: use.serviceId, cause: String(error) }, 'cannot store a digest yet')
    }
  }

  async #keepSweeping(duty: Duty, signal: AbortSignal): Promise<void> {
    const { tokensKnown, unusedMs, clock, log } = this.#options
    await tokensKnown()
    while (!signal.aborted) {
      await sleep(clock, Math.min(unusedMs / 2, SWEEP_EVERY_MS_MAX), signal)
      if (!signal.aborted)
        await this.#sweep(duty, signal).catch(error =>
          log.info({ cause: String(error) }, 'cannot remove unused images'),
        )
    }
  }

  /** Without a leader the pins cannot be listed, and so nothing is removed. */
  async #sweep(duty: Duty, signal: AbortSignal, unusedMs = this.#options.unusedMs): Promise<void> {
    for (const { use, pinned } of [...duty.healthy.values()]) await this.#confirm(duty, use, pinned)
    const versions = new Set([...this.#tokens.values()].flatMap(one => one.versions.map(use => use.serviceId)))
    const pins = await this.#pins.tidy(id => versions.has(id) || duty.running.has(id))
    const used = listUsedImages([...this.#tokens.values()], [...duty.running.values()], pins)
    await this.#cache.removeUnused(used, unusedMs, signal)
  }
}

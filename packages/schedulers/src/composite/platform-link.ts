import {
  alignPause,
  type Clock,
  Conditions,
  type InstanceId,
  type LeaderStore,
  type Logger,
  type Millis,
  type ServiceId,
  sleep,
} from '@waiter/base'
import type { NotedTask, Obstacle } from '@waiter/services'
import { schedulerError } from '../errors.ts'
import { Inventory } from '../platform/inventory.ts'
import { Reachability } from '../platform/reachability.ts'
import { computeRetryDelayMs } from '../platform/retry-delay.ts'
import type { PlatformOutage, Scheduler, SchedulerEvent } from '../scheduler.ts'
import { SchedulerMirror } from '../scheduler-mirror.ts'
import { Checkpoint, type SavedService } from './checkpoint.ts'

/** How long a new leader waits for a platform to list its services. Scaling is paused on all platforms meanwhile. */
const FIRST_LISTING_MS_MAX = 2_000
const OUTAGE_CHECK_EVERY_MS = 250
/** The same while no call fails. It takes failures this long to become an outage, so none is reported later. */
const CALM_CHECK_EVERY_MS = 1_000
/**
 * How long a scheduler call waits for an unreachable platform to recover. The call then fails, and the leader decides
 * whether to repeat it.
 */
const RECOVERY_WAIT_MS = 5_000

/**
 * Returns when an instance first passed a health check, as saved by the previous leader in the cluster's store. Drivers
 * use it if their platform cannot store that time.
 */
export type HealthySince = (id: InstanceId) => Millis | null

/** A platform defined in the configuration. */
export interface Platform {
  readonly name: string
  readonly kind: string
  readonly runsImages: boolean
  /**
   * True if the platform has an API that can be unreachable. False for Waiter's own hosts, which always deliver a
   * listing.
   */
  readonly isRemote: boolean
  /** Opens the platform's driver. The call is retried if it fails. */
  open(healthySince: HealthySince): Scheduler | Promise<Scheduler>
}

export interface PlatformLinkOptions {
  readonly platform: Platform
  readonly store: LeaderStore
  readonly clock: Clock
  readonly signal: AbortSignal
  readonly log: Logger
  passwordFor(id: ServiceId): string
  /**
   * Called after an event was applied to the mirror (the local copy of the platform's state). `isNew` is true if the
   * event adds a service.
   */
  onEvent(event: SchedulerEvent, isNew: boolean): void
  onOutageChange(): void
}

/**
 * The composite scheduler's connection to one platform. It opens the driver, mirrors its watch and tracks outages. If the first
 * listing is late, it shows the checkpoint of the previous leader and checks the health of those instances itself.
 */
export class PlatformLink {
  readonly platform: Platform
  readonly mirror: SchedulerMirror = new SchedulerMirror()
  readonly #options: PlatformLinkOptions
  readonly #checkpoint: Checkpoint | undefined
  readonly #conditions: Conditions
  /** Tracks failures to open or watch the driver. */
  readonly #reachability: Reachability
  /** Aborts when the driver delivers its first listing. */
  readonly #listed = new AbortController()
  #driver: Scheduler | undefined
  /**
   * The instances that the previous leader saved. They are used until the driver has listed the platform's services, if
   * that takes too long.
   */
  #fallback: { readonly inventory: Inventory; readonly outage: PlatformOutage } | undefined
  #outage: PlatformOutage | null = null
  #isReady = false

  constructor(options: PlatformLinkOptions) {
    const { platform, clock, signal, log } = options
    this.platform = platform
    this.#options = options
    this.#conditions = new Conditions(clock, signal)
    this.#reachability = new Reachability({ platform: platform.name, clock, log })
    if (platform.isRemote)
      this.#checkpoint = new Checkpoint({ ...options, platform: platform.name, find: id => this.mirror.find(id) })
  }

  /**
   * Whether the platform's services have been listed, either by the driver or from the previous leader's checkpoint.
   */
  get isReady(): boolean {
    return this.#isReady
  }

  /** The driver, even during an outage. Undefined until it is open. */
  get driver(): Scheduler | undefined {
    return this.#driver
  }

  get outage(): PlatformOutage | null {
    return this.#outage
  }

  /** Describes the outage for users. Null if there is no outage. */
  get trouble(): Obstacle | null {
    return (
      this.#outage && {
        cause: 'platform-unreachable',
        message: `Platform ${this.platform.name} is unreachable: ${this.#outage.reason}`,
      }
    )
  }

  /**
   * The object that currently runs the instances' health checks: the driver or, until the driver has listed its
   * services, the fallback inventory of instances that the previous leader saved.
   */
  get supervisor():
    | Pick<
        Scheduler,
        | 'noteUse'
        | 'noteBusy'
        | 'isUnheard'
        | 'hasGivenUpHost'
        | 'countFitting'
        | 'findSilentHosts'
        | 'keepInUse'
        | 'listFailedPlaces'
      >
    | undefined {
    return this.#fallback?.inventory ?? this.#driver
  }

  /** Follows the platform until the signal aborts. */
  async run(): Promise<void> {
    const saved = (await this.#checkpoint?.load()) ?? []
    const healthy = new Map(saved.flatMap(({ instances }) => instances.map(one => [one.instanceId, one.healthyAtMs])))
    const remote = this.#checkpoint ? [this.#keepCheckpoint(this.#checkpoint, saved), this.#pollOutage()] : []
    await Promise.all([this.#follow(id => healthy.get(id) ?? null), ...remote])
  }

  /**
   * Returns the driver once its platform is reachable. Callers are resumed in order of arrival.
   *
   * @throws WaiterError `WTR_PLATFORM_UNREACHABLE`
   */
  async reach(waitMs: number = RECOVERY_WAIT_MS): Promise<Scheduler> {
    const isReachable = await this.#conditions.until(() => this.#listed.signal.aborted && this.#outage === null, waitMs)
    if (isReachable && this.#driver !== undefined) return this.#driver
    throw schedulerError(
      'WTR_PLATFORM_UNREACHABLE',
      this.trouble ?? `Platform ${this.platform.name} has not answered yet.`,
    )
  }

  /** See `TaskRunner.survey`. A platform that lists its services late is asked then, but nobody waits for that. */
  async surveyTasks(adopt: (task: NotedTask) => Promise<void>): Promise<void> {
    let isDone = false
    const ask = async (): Promise<void> => {
      await this.#driver?.tasks?.survey?.(adopt)
      isDone = true
      this.#conditions.wake()
    }
    if (this.#listed.signal.aborted) void ask()
    else this.#listed.signal.addEventListener('abort', () => void ask(), { once: true })
    await this.#conditions.until(() => isDone, FIRST_LISTING_MS_MAX)
  }

  async #follow(healthySince: HealthySince): Promise<void> {
    const { clock, signal } = this.#options
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        this.#driver ??= await this.platform.open(healthySince)
        this.#reachability.succeeded()
        for await (const event of this.#driver.watch(signal)) {
          failures = 0
          this.#listed.abort()
          this.#fallback = undefined
          this.#apply(event)
        }
      } catch (error) {
        if (!signal.aborted) this.#reachability.failed(error instanceof Error ? error.message : String(error))
      }
      await sleep(clock, computeRetryDelayMs(failures), signal)
    }
  }

  async #keepCheckpoint(checkpoint: Checkpoint, saved: readonly SavedService[]): Promise<void> {
    const { clock, signal } = this.#options
    const late = AbortSignal.any([signal, this.#listed.signal])
    const outage = { sinceMs: clock.wallMs(), reason: 'It has not answered the new leader yet.' }
    await sleep(clock, FIRST_LISTING_MS_MAX, late)
    if (!late.aborted) void this.#fallBack(saved, outage, late)
    checkpoint.start()
  }

  /** Fills the mirror from the checkpoint, then checks the health of those instances until the signal aborts. */
  async #fallBack(saved: readonly SavedService[], outage: PlatformOutage, signal: AbortSignal): Promise<void> {
    const { clock, passwordFor, log } = this.#options
    log.warn(
      { platform: this.platform.name, services: saved.length },
      'the platform has not listed its services in time; using the instance addresses that the previous leader stored',
    )
    const inventory = new Inventory({ clock, passwordFor, signal })
    for (const { instances, ...service } of saved) {
      inventory.setService(service)
      // The driver replaces failed instances when the platform is back.
      for (const facts of instances) inventory.addRunning(facts, { onGivenUp: () => undefined })
    }
    inventory.endListing()
    this.#fallback = { inventory, outage }
    this.mirror.apply({ kind: 'listing', services: inventory.list() })
    for await (const event of inventory.watch(signal)) if (!signal.aborted) this.#apply(event)
  }

  #apply(event: SchedulerEvent): void {
    const isNew = event.kind === 'service' && !this.mirror.has(event.definition.id)
    for (const id of this.mirror.affectedBy(event)) this.#checkpoint?.markChanged(id)
    this.mirror.apply(event)
    this.#isReady = true
    this.#options.onEvent(event, isNew)
    if (event.kind === 'listing') this.#checkOutage()
  }

  async #pollOutage(): Promise<void> {
    const { clock, signal } = this.#options
    while (!signal.aborted) {
      this.#checkOutage()
      const isCalm = this.#outage === null && !this.#reachability.isFailing && this.#driver?.isFailing?.() === false
      await sleep(clock, alignPause(clock, isCalm ? CALM_CHECK_EVERY_MS : OUTAGE_CHECK_EVERY_MS), signal)
    }
  }

  #checkOutage(): void {
    const before = this.#outage
    this.#outage = this.#driver?.outage?.() ?? this.#reachability.outage ?? this.#fallback?.outage ?? null
    if (before?.reason !== this.#outage?.reason) this.#options.onOutageChange()
    this.#conditions.wake()
  }
}

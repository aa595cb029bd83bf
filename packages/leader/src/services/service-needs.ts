import type { Millis } from '@waiter/base'
import type { BoundFacts, JobWait, Superseded } from '@waiter/scaling'

const NO_HOLD = { untilMs: 0, size: 0 }

/**
 * Holds what tokens, routers and other versions need of one service, apart from its load. Each field has one writer,
 * which then touches the service. The rules of `@waiter/scaling` turn these facts into bounds.
 */
export class ServiceNeeds {
  /** A router has announced a request, which may arrive until this time. Set by `Autoscaler`. */
  expectsRequestUntilMs: Millis = 0
  /** True if a token keeps the service running, with `always-on` or a window of its schedule. Set by `AlwaysOnServices`. */
  hasAlwaysOnToken = false
  /** The instances that the open windows of its tokens' schedules keep. Set by `AlwaysOnServices`. */
  scheduledInstances = 0
  /** A token that is in use, and that reaches a token of this service through `wakes`. Set by `AlwaysOnServices`. */
  heldBy: string | undefined
  /** The instances that the service needs to take over from another version, or 0. Set by `SuccessionController`. */
  takeoverSize = 0
  /** The size that the service keeps in case its successor is rolled back. Set by `SuccessionController`. */
  hold: BoundFacts['hold'] = NO_HOLD
  /** Set by `SupersededVersions` while no token sends new requests to the service. */
  superseded: Superseded | undefined
  /** True if all tokens of the service are in maintenance. Set by `ServiceLifecycle`. */
  isInMaintenance = false
  /** The number of serving instances whose last busy check kept them from stopping. Set by `StayKeeper`. */
  busyCount = 0
  /** Set by `JobWaits` while the single instance must make way, but goes on serving because of a job. */
  jobWait: JobWait | undefined

  get isTakingOver(): boolean {
    return this.takeoverSize > 0
  }
}

import type { Millis, WaiterError } from '@waiter/base'
import type { ServiceProblem } from '@waiter/protocol'
import type { NoRoom, ServiceRecord, StartError } from '@waiter/schedulers'
import { describeObstacle, type Obstacle } from '@waiter/services'

/** The reason why a service gets fewer instances than it wants. */
export type Shortage = Obstacle<'quota' | 'cluster-full' | 'platform-full' | 'hosts-full' | 'standby-gives-way'>

/** The shortage of a service whose room is being freed by instances on standby. This wait is no trouble. */
export const STANDBY_GIVES_WAY: Shortage = {
  cause: 'standby-gives-way',
  message: 'An instance on standby is stopping to make room.',
}

/**
 * The reason why a service may not start an instance before another one has ended. With `single-instance-lock`, the
 * wait may last until an operator acts.
 */
export type StartWait = Obstacle<'single-instance' | 'single-instance-lock'>

/** Says who makes room for a service on a full platform: instances on standby, services that run, or nobody. */
export type RoomGiver = 'standby' | 'services' | null

/** The reason for refusing a service, such as an unsupported image, and the time of the refusal. */
export interface Refusal extends ServiceProblem {
  readonly sinceMs: Millis
}

const GETTING_ROOM = 'The platform is full. Other services make room when their running requests have ended.'

/** Holds what keeps the instances of one service from starting, as the leader's parts and the scheduler report it. */
export class ServiceObstacles {
  #revision = 0
  #shortage: Shortage | null = null
  #lockWait: StartWait | null = null
  #roomGiver: RoomGiver = null
  #refusal: Refusal | null = null
  #startTrouble: string | null = null
  #startError: StartError | null = null
  #noRoom: NoRoom | undefined

  /** A number that rises with every change. */
  get revision(): number {
    return this.#revision
  }

  /** The reason why a full cluster or a quota limits the service. */
  get shortage(): Shortage | null {
    return this.#shortage
  }

  /** @returns false if the shortage is unchanged */
  setShortage(shortage: Shortage | null): boolean {
    if (isSameObstacle(shortage, this.#shortage)) return false
    this.#shortage = shortage
    this.#revision += 1
    return true
  }

  /** True if the service has a shortage that does not pass by itself in a moment. */
  get hasLastingShortage(): boolean {
    return this.#shortage !== null && this.#shortage.cause !== 'standby-gives-way'
  }

  /** The reason why the lock of its token keeps the service from starting an instance. */
  get lockWait(): StartWait | null {
    return this.#lockWait
  }

  /** @returns false if the wait is unchanged */
  setLockWait(wait: StartWait | null): boolean {
    if (isSameObstacle(wait, this.#lockWait)) return false
    this.#lockWait = wait
    this.#revision += 1
    return true
  }

  /** Is set while others are freeing platform capacity for this service, so its requests should keep waiting. */
  get roomGiver(): RoomGiver {
    return this.#roomGiver
  }

  set roomGiver(roomGiver: RoomGiver) {
    this.#roomGiver = roomGiver
    this.#revision += 1
  }

  get refusal(): Refusal | null {
    return this.#refusal
  }

  /** Records that the scheduler has refused to create the service. */
  refuse({ code, message, details }: WaiterError, nowMs: Millis): void {
    this.#setRefusal({ key: code, message, details, sinceMs: nowMs })
  }

  /** Records that the leader itself refuses the service. */
  refuseAsUnsupported(obstacle: Obstacle, nowMs: Millis): void {
    const message = describeObstacle(obstacle)
    this.#setRefusal({ key: 'WTR_UNSUPPORTED_SERVICE', message, details: {}, sinceMs: nowMs })
  }

  clearRefusal(): void {
    this.#setRefusal(null)
  }

  #setRefusal(refusal: Refusal | null): void {
    this.#refusal = refusal
    this.#revision += 1
  }

  /** Applies the obstacles that the scheduler reports. */
  setReported({ startTrouble, startError, noRoom }: Omit<ServiceRecord, 'definition' | 'instances'>): void {
    this.#startTrouble = startTrouble ?? null
    this.#startError = startError ?? null
    this.#noRoom = noRoom
    this.#revision += 1
  }

  get startError(): StartError | null {
    return this.#startError
  }

  /** The scheduler's error, unless others are making room for the service. */
  get hopelessError(): StartError | null {
    return this.#roomGiver === null ? this.#startError : null
  }

  /** The resources that the platform lacks to start the missing instances. */
  get noRoom(): NoRoom | undefined {
    return this.#noRoom
  }

  get isDataUnavailable(): boolean {
    return this.#startError?.code === 'data-unavailable'
  }

  /** True if the platform is full or the data directory is unavailable. Neither is a reason to withdraw the version. */
  get isBlockedByPlatform(): boolean {
    return this.#noRoom !== undefined || this.isDataUnavailable
  }

  /** What the service waits for although the scheduler has no request for it yet: its lock, or the room of standby. */
  get wait(): Obstacle | null {
    const waitsForStandby =
      this.#shortage?.cause === 'standby-gives-way' || (this.#roomGiver === 'standby' && this.#noRoom !== undefined)
    return this.#lockWait ?? (waitsForStandby ? STANDBY_GIVES_WAY : null)
  }

  /**
   * Chooses the obstacle that users are told of.
   *
   * @param lacksInstances true if fewer instances run than the scheduler was asked for
   * @param failing the reason why further instances fail after they have been started
   */
  describeTrouble(lacksInstances: boolean, failing: string | null): string | null {
    if (this.#lockWait?.cause === 'single-instance-lock') return describeObstacle(this.#lockWait)
    const refusal = lacksInstances && this.#roomGiver !== 'standby' ? this.#startTrouble : null
    if (this.#roomGiver === 'services') return `${GETTING_ROOM} ${refusal ?? ''}`.trim()
    const shortage = this.#shortage && describeObstacle(this.#shortage)
    if (this.#noRoom !== undefined && shortage !== null) return shortage
    return refusal ?? failing ?? (this.hasLastingShortage ? shortage : null)
  }
}

function isSameObstacle(a: Obstacle | null, b: Obstacle | null): boolean {
  return a?.cause === b?.cause && a?.message === b?.message && a?.advice === b?.advice
}

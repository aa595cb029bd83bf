import type { Millis, WaiterError, Writable } from '@waiter/base'
import { asSentence, faultOfProblem, type ServiceProblem } from '@waiter/protocol'
import { type NoRoom, obstacleOf, type ServiceRecord, type StartError } from '@waiter/schedulers'
import { describeObstacle, type Obstacle } from '@waiter/services'
import { type Fault, faultOfObstacle } from '@waiter/status/diagnosis'
import type { StartReview } from './examine-starts.ts'

/** The reason why a service gets fewer instances than it wants. */
export type Shortage = Obstacle<'quota' | 'cluster-full' | 'platform-full' | 'hosts-full' | 'standby-gives-way'>

/** The shortage of a service whose room is being freed by instances on standby. This wait is no trouble. */
export const STANDBY_GIVES_WAY: Shortage = {
  cause: 'standby-gives-way',
  message: 'An instance on standby is stopping to make room.',
}

export const FIRST_START_WAITS = 'The first instance waits for a free core, because other services are starting.'

/**
 * The reason why a service may not start an instance before another one has ended. With `single-instance-lock`, the
 * wait may last until an operator acts.
 */
export type StartWait = Obstacle<'single-instance' | 'single-instance-lock'> & {
  /** True if the instance of another version has a job, and serves the requests until that has ended. */
  readonly awaitsJob?: true
  /** True if a task has the lock, so no start is under way. */
  readonly awaitsTask?: true
}

/** Says why the work that must precede a start is not done. The part that does the work chooses how that is shown. */
export interface Preparation {
  readonly obstacle: Obstacle
  /** True if the wait may last until an operator acts. */
  readonly isTrouble?: boolean
  /** Is set if the work has failed, so that requests do not wait for it. */
  readonly refusal?: Refusal
}

/** Says who makes room for a service on a full platform: instances on standby, services that run, or nobody. */
export type RoomGiver = 'standby' | 'services' | null

/** The reason for refusing a service, such as an unsupported image, and the time of the refusal. */
export interface Refusal extends ServiceProblem {
  readonly sinceMs: Millis
  readonly obstacle: Obstacle
}

/** The obstacle that users are told of. */
interface StartTrouble {
  /** The text for the errors of requests. */
  readonly text: string
  readonly fault: Fault
}

const GETTING_ROOM = 'The platform is full. Other services make room when their running requests have ended.'

/** Holds what keeps the instances of one service from starting, as the leader's parts and the scheduler report it. */
export class ServiceObstacles {
  /** A number that rises with every change. */
  readonly revision: number = 0
  /** The reason why a full cluster or a quota limits the service. */
  readonly shortage: Shortage | null = null
  /** The reason why the lock of its token keeps the service from starting an instance. */
  readonly lockWait: StartWait | null = null
  #preparation: Preparation | null = null
  #roomGiver: RoomGiver = null
  #refusal: Refusal | null = null
  #startTrouble: Obstacle | null = null
  #startError: StartError | null = null
  /** The resources that the platform lacks to start the missing instances. */
  readonly noRoom: NoRoom | undefined
  /** True if a host holds instances back until it has a core for their start. This wait is no trouble. */
  readonly waitsForCpu: boolean = false
  /** The cores of all hosts if the healthy instances fill them, and otherwise 0. */
  readonly filledCores: number = 0
  /** The name of the service's platform, while it is unreachable. */
  readonly lostPlatform: string | undefined

  get #own(): Writable<ServiceObstacles> {
    return this
  }

  /** @returns false if the shortage is unchanged */
  setShortage(shortage: Shortage | null): boolean {
    if (isSameObstacle(shortage, this.shortage)) return false
    this.#own.shortage = shortage
    this.#own.revision += 1
    return true
  }

  /** True if the service has a shortage that does not pass by itself in a moment. */
  get hasLastingShortage(): boolean {
    return this.shortage !== null && this.shortage.cause !== 'standby-gives-way'
  }

  /** @returns false if the wait is unchanged */
  setLockWait(wait: StartWait | null): boolean {
    if (isSameObstacle(wait, this.lockWait)) return false
    this.#own.lockWait = wait
    this.#own.revision += 1
    return true
  }

  /** The reason why the work that must precede a start is not done. */
  get preparation(): Obstacle | null {
    return this.#preparation?.obstacle ?? null
  }

  /** @returns false if the obstacle is unchanged */
  setPreparation(preparation: Preparation | null): boolean {
    if (isSameObstacle(preparation?.obstacle ?? null, this.preparation)) return false
    this.#preparation = preparation
    this.#own.revision += 1
    return true
  }

  /** Is set while others are freeing platform capacity for this service, so its requests should keep waiting. */
  get roomGiver(): RoomGiver {
    return this.#roomGiver
  }

  set roomGiver(roomGiver: RoomGiver) {
    this.#roomGiver = roomGiver
    this.#own.revision += 1
  }

  get refusal(): Refusal | null {
    return this.#preparation?.refusal ?? this.#refusal
  }

  /** Records that the scheduler has refused to create the service. */
  refuse(error: WaiterError, nowMs: Millis): void {
    const { code, message, details } = error
    const obstacle = code === 'WTR_UNSUPPORTED_SERVICE' ? { cause: 'unsupported', message } : obstacleOf(error)
    this.#setRefusal({ key: code, message, details, sinceMs: nowMs, obstacle })
  }

  /** Records that the leader itself refuses the service. */
  refuseAsUnsupported(obstacle: Obstacle, nowMs: Millis): void {
    const message = describeObstacle(obstacle)
    this.#setRefusal({ key: 'WTR_UNSUPPORTED_SERVICE', message, details: {}, sinceMs: nowMs, obstacle })
  }

  clearRefusal(): void {
    this.#setRefusal(null)
  }

  #setRefusal(refusal: Refusal | null): void {
    this.#refusal = refusal
    this.#own.revision += 1
  }

  /** Applies the obstacles that the scheduler reports. */
  setReported({
    startTrouble,
    startError,
    noRoom,
    waitsForCpu,
    filledCores,
    lostPlatform,
  }: Omit<ServiceRecord, 'definition' | 'instances'>): void {
    this.#startTrouble = startTrouble ?? null
    this.#startError = startError ?? null
    this.#own.noRoom = noRoom
    this.#own.waitsForCpu = waitsForCpu === true
    this.#own.filledCores = filledCores ?? 0
    this.#own.lostPlatform = lostPlatform
    this.#own.revision += 1
  }

  /** Call this when the wanted number of instances changes, because that decides whether a reported trouble matters. */
  noteWantedChange(): void {
    if (this.#startTrouble !== null) this.#own.revision += 1
  }

  /** The scheduler's error, unless others are making room for the service, or the work before a start has failed. */
  get hopelessError(): StartError | null {
    return this.#roomGiver === null && this.#preparation?.refusal === undefined ? this.#startError : null
  }

  /** True if the platform cannot start an instance before the release step has run again. */
  get needsStep(): boolean {
    return this.#startTrouble?.cause === 'release-step'
  }

  get isDataUnavailable(): boolean {
    return this.#startError?.code === 'data-unavailable' || this.#refusal?.key === 'WTR_DATA_UNAVAILABLE'
  }

  /** True if the platform is full or the data directory is unavailable. Neither is a reason to withdraw the version. */
  get isBlockedByPlatform(): boolean {
    return this.noRoom !== undefined || this.isDataUnavailable
  }

  /** What the service waits for although the scheduler has no request for it yet: its lock, a preparation, or standby. */
  get wait(): Obstacle | null {
    const waitsForStandby =
      this.shortage?.cause === 'standby-gives-way' || (this.#roomGiver === 'standby' && this.noRoom !== undefined)
    const preparing = this.#preparation?.refusal === undefined ? this.preparation : null
    return this.lockWait ?? preparing ?? (waitsForStandby ? STANDBY_GIVES_WAY : null)
  }

  /**
   * Chooses the reason why further instances do not start.
   *
   * @param lacksInstances true if fewer instances run than are wanted
   */
  findTrouble(lacksInstances: boolean, { failing, cause }: StartReview): StartTrouble | undefined {
    if (this.lockWait?.cause === 'single-instance-lock') return this.#troubleOf(this.lockWait)
    if (this.#preparation?.isTrouble) return this.#troubleOf(this.#preparation.obstacle)
    const reported = lacksInstances && this.#roomGiver !== 'standby' ? this.#startTrouble : null
    if (this.#roomGiver === 'services') {
      const message = reported === null ? GETTING_ROOM : `${GETTING_ROOM} ${describeObstacle(reported)}`
      return this.#troubleOf({ cause: 'platform-full', message })
    }
    if (this.noRoom !== undefined && this.shortage !== null) return this.#troubleOf(this.shortage)
    if (reported !== null) {
      const error = this.#startError
      if (error?.code !== reported.cause) return this.#troubleOf(reported)
      const fault = { kind: error.code, text: reported.message, advice: reported.advice || error.advice }
      return { text: describeObstacle(reported), fault }
    }
    if (failing !== null && cause !== undefined) {
      const text = `Further instances do not start. ${cause.text}`
      return { text: failing, fault: { kind: cause.kind, text, advice: cause.advice } }
    }
    return this.shortage !== null && this.hasLastingShortage ? this.#troubleOf(this.shortage) : undefined
  }

  #troubleOf(obstacle: Obstacle): StartTrouble {
    return { text: describeObstacle(obstacle), fault: faultOfObstacle(inSentences(obstacle), this.noRoom?.resources) }
  }

  /** Describes the reason why no instance can start. @param kind the cause that failed instances have shown */
  explainProblem(problem: ServiceProblem, kind: string | undefined): Fault {
    if (problem.key === this.refusal?.key) return faultOfObstacle(inSentences(this.refusal.obstacle))
    const fault = faultOfProblem(problem)
    if (this.#preparation?.isTrouble) {
      // Interrupted work comes first, because its effects outlast the problem.
      return { ...fault, text: `${this.#preparation.obstacle.message} ${fault.text}` }
    }
    if (kind !== undefined) return { ...fault, kind }
    // The message of an error may end with the advice, which the obstacle keeps apart.
    const reported = this.#startTrouble
    return reported?.cause === problem.key && reported.advice ? faultOfObstacle(inSentences(reported)) : fault
  }
}

function inSentences({ cause, message, advice }: Obstacle): Obstacle {
  return { cause, message: asSentence(message), advice: advice && asSentence(advice) }
}

function isSameObstacle(a: Obstacle | null, b: Obstacle | null): boolean {
  return a?.cause === b?.cause && a?.message === b?.message && a?.advice === b?.advice
}

import type { InstanceId, Millis } from '@waiter/base'
import type { AssignedInstance, Slot } from '../slot.ts'

/**
 * When an instance has had no request for this long, its earlier unanswered requests stop counting against it, because
 * a health check has tested it in the meantime.
 */
const FORGIVEN_AFTER_MS = 15_000

/** The reservation machine's state of one instance. Requests receive it as their `Slot`. */
export class InstanceEntry implements Slot {
  readonly instanceId: InstanceId
  host = ''
  port = 0
  startedAtMs: Millis = 0
  slots = 0
  /** The slots that a request may take if it is not pinned to this instance. Without sessions, these are all. */
  openSlots = 0
  isSessionsOnly = false
  inUse = 0
  isExpired = false
  isRetired = false
  /** True if some requests on this instance run on borrowed slots. */
  hasAdopted = false
  /**
   * True if the instance is assigned to this router, and either is not ejected or is kept in use because all instances
   * are ejected. Its slots may all be in use.
   */
  isUsable = false

  /** The number of failures since the last successful request. */
  consecutiveFailures = 0
  /** The ejections of each kind since the last success. They determine the length of the next ejection. */
  suspicionCount = 0
  refusalCount = 0
  busyCount = 0
  /** The end times of the two kinds of ejection, or 0 if the instance is not ejected in that way. */
  suspectedUntilMs = 0
  definiteUntilMs = 0
  /** Until when the instance is the last choice because it has answered that it is busy (rule E10). */
  busyUntilMs = 0

  /**
   * `doubtedUntilMs` is until when the instance is busy or another router reports it as failing, and `advisedUntilMs` is
   * until when enough routers do so to eject it here (rules V1, V2). Each is 0 if that is not the case.
   */
  doubtedUntilMs = 0
  advisedUntilMs = 0
  /**
   * When a request last succeeded although other routers reported the instance as failing. Reports received until then
   * are ignored.
   */
  acquittedAtMs: number = Number.NEGATIVE_INFINITY

  /** The instance's rank in the order of preference, and its position in the picker (-1 if it is not listed). */
  rank = 0
  position = -1
  bucket = 0
  /** When `spread` last gave the instance a new session, as a running number. */
  turn = 0
  /** The instance's recent response latency, and the group of similar latencies that it falls into. 0 means unknown. */
  latencyMs = 0
  latencyClass = 0

  /** Since when the instance has had requests without responding to any (rule R7), or `Infinity`. */
  unansweredSinceMs: number = Number.POSITIVE_INFINITY
  /** When the instance's last request ended. */
  #endedAtMs: number = Number.NEGATIVE_INFINITY
  /** True if a request has ended without a response since `unansweredSinceMs`. */
  #owesAnswer = false

  constructor(instanceId: InstanceId) {
    this.instanceId = instanceId
  }

  assign(instance: AssignedInstance): void {
    this.host = instance.host
    this.port = instance.port
    this.startedAtMs = instance.startedAtMs
    this.slots = instance.slots
    this.isExpired = instance.expired === true
    this.isSessionsOnly = instance.isSessionsOnly === true
    this.isRetired = false
  }

  /** Records the start of a request, which `inUse` must already include. */
  noteBegin(nowMs: number): void {
    const isForgiven = this.inUse === 1 && nowMs - this.#endedAtMs > FORGIVEN_AFTER_MS
    if (isForgiven) this.#owesAnswer = false
    if (this.inUse === 1 && !this.#owesAnswer) this.unansweredSinceMs = nowMs
  }

  /** Records the end of a request, which `inUse` must no longer include. A grant that was not used is no request. */
  noteEnd(isAnswered: boolean, nowMs: number): void {
    this.#endedAtMs = nowMs
    this.#owesAnswer = !isAnswered
    if (isAnswered) this.unansweredSinceMs = this.inUse > 0 ? nowMs : Number.POSITIVE_INFINITY
  }

  get isAssigned(): boolean {
    return !this.isRetired && this.openSlots > 0
  }

  get isEjected(): boolean {
    return this.suspectedUntilMs > 0 || this.definiteUntilMs > 0
  }

  /**
   * True if the instance is assigned and this router has not ejected it. Other routers' reports of failures are
   * ignored.
   */
  get isSound(): boolean {
    return this.isAssigned && !this.isEjected
  }

  /** True if the instance is busy, or another router reports it as failing. It is then the last choice (rules E10, V1). */
  get isDoubted(): boolean {
    return this.doubtedUntilMs > 0
  }

  get freeSlots(): number {
    return this.isUsable && this.inUse < this.openSlots ? this.openSlots - this.inUse : 0
  }

  /** True if a request of one of its sessions can get a slot. Only a definite ejection keeps it away (rule S5). */
  get hasPinnedSlot(): boolean {
    return !this.isRetired && this.inUse < this.slots && this.definiteUntilMs === 0
  }

  /** When the first of its ejections ends. */
  get nextReadmitMs(): number {
    if (this.suspectedUntilMs === 0) return this.definiteUntilMs
    if (this.definiteUntilMs === 0) return this.suspectedUntilMs
    return Math.min(this.suspectedUntilMs, this.definiteUntilMs)
  }
}

/** A `suspected` ejection is ignored if no other instance is usable (rule E3). A `definite` one never is (rule E4). */
export type EjectionKind = 'suspected' | 'definite'

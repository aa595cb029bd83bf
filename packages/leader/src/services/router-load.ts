import type { InstanceId, Millis, Writable } from '@waiter/base'
import type { InstanceLoadRow, OutcomeRow, ServiceLoadRow, WorkRow } from '@waiter/protocol'
import { countUsedBuckets } from './short-histogram.ts'

/** A row of a load report, without the service id and the time of the last request. */
export type LoadFigures = Omit<ServiceLoadRow, 'serviceId' | 'lastRequestMs'>

/** The instances that the leader knows of a service. */
export type KnownInstances = ReadonlyMap<InstanceId, { readonly instanceId: InstanceId }>

type InstanceLoad = Writable<InstanceLoadRow>

const NONE: never[] = []
const UNUSED = {
  inUse: 0,
  consecutiveFailures: 0,
  isListening: undefined,
  sockets: undefined,
  streams: undefined,
  unansweredMs: undefined,
  asyncMs: undefined,
  sessionIdleMs: undefined,
}
/** The limit on unused instance entries that are kept for reuse by later reports. */
const UNUSED_MAX = 4

/**
 * One router's latest load report for one service. The object is updated in place rather than replaced, because it
 * usually lives long enough to reach V8's old generation, where collecting garbage is expensive.
 */
export class RouterLoad implements LoadFigures {
  readonly outstanding: number = 0
  readonly outstandingMs: number = 0
  readonly waiting: number = 0
  readonly total: number = 0
  readonly finished: number = 0
  readonly failed: number = 0
  readonly refused: number = 0
  readonly clientErrors: number = 0
  readonly failureCounts: readonly number[] = NONE
  readonly sessionWaiting: number = 0
  readonly runningCall: string = ''
  readonly slowestSuccessMs: number = 0
  readonly work: WorkRow | undefined = undefined
  readonly reportedAtMs: Millis = 0
  readonly latencyCounts: number[] = NONE
  readonly delayCounts: number[] = NONE
  /**
   * The load per instance. Entries are reused between reports, so the array may contain leftover duplicates, which show
   * no requests and no failures.
   */
  readonly instances: readonly InstanceLoad[] = NONE
  /** The instances on which requests of this router hang. */
  readonly hangs: readonly OutcomeRow[] = NONE

  get #own(): Writable<RouterLoad> {
    return this
  }

  update(row: LoadFigures, known: KnownInstances, nowMs: Millis): void {
    this.#own.outstanding = row.outstanding
    this.#own.outstandingMs = row.outstandingMs ?? 0
    this.#own.waiting = row.waiting
    this.#own.total = row.total
    this.#own.finished = row.finished
    this.#own.failed = row.failed
    this.#own.refused = row.refused ?? 0
    this.#own.clientErrors = row.clientErrors ?? 0
    const { failureCounts = NONE } = row
    if (!isSameList(failureCounts, this.failureCounts)) this.#own.failureCounts = failureCounts
    this.#own.sessionWaiting = row.sessionWaiting ?? 0
    this.#own.runningCall = row.runningCall ?? ''
    this.#own.slowestSuccessMs = row.slowestSuccessMs ?? 0
    this.#own.work = row.work && Object.assign(this.work ?? createWork(), row.work)
    this.#own.reportedAtMs = nowMs
    this.#own.latencyCounts = copyInto(this.latencyCounts, row.latencyCounts)
    this.#own.delayCounts = copyInto(this.delayCounts, row.delayCounts ?? NONE)
    this.#updateInstances(row.instances, known)
    this.#own.hangs = row.outcomes?.some(isHanging) ? row.outcomes.filter(isHanging) : NONE
  }

  #updateInstances(reported: readonly InstanceLoadRow[], known: KnownInstances): void {
    const unused = this.instances.length - reported.length
    if (unused < 0 || unused > UNUSED_MAX) this.#own.instances = reported.map(createEntry)
    for (let at = 0; at < this.instances.length; at++) {
      const entry = this.instances[at]!
      const row = at < reported.length ? reported[at] : undefined
      // Each report brings its own copy of the id, which would take as much memory as the entry.
      if (row !== undefined && row.instanceId !== entry.instanceId)
        entry.instanceId = known.get(row.instanceId)?.instanceId ?? row.instanceId
      const { inUse, consecutiveFailures, isListening, sockets, streams, unansweredMs, asyncMs, sessionIdleMs } =
        row ?? UNUSED
      entry.inUse = inUse
      entry.consecutiveFailures = consecutiveFailures
      entry.isListening = isListening
      entry.sockets = sockets
      entry.streams = streams
      entry.unansweredMs = unansweredMs
      entry.asyncMs = asyncMs
      entry.sessionIdleMs = sessionIdleMs
    }
  }
}

/** Returns true if the router has requests for the service, or has lent slots to other routers. */
export function hasRequests({ outstanding, instances }: LoadFigures): boolean {
  return outstanding > 0 || instances.some(({ inUse }) => inUse > 0)
}

/** Returns true if requests run or wait at the router. `outstanding` omits those that wait for their session's instance. */
export function hasOwnRequests({ outstanding, instances }: LoadFigures): boolean {
  return outstanding > 0 || instances.some(({ sessionIdleMs }) => sessionIdleMs === 0)
}

export function countFailuresInRow({ instances }: LoadFigures): number {
  let count = 0
  for (const { consecutiveFailures } of instances) count += consecutiveFailures
  return count
}

/** Returns a short copy of a histogram, in the array of the earlier one if the length is the same. */
function copyInto(earlier: number[], counts: readonly number[]): number[] {
  const length = countUsedBuckets(counts)
  if (length !== earlier.length) return counts.slice(0, length)
  for (let bucket = 0; bucket < length; bucket++) earlier[bucket] = counts[bucket]!
  return earlier
}

function isHanging({ hanging }: OutcomeRow): boolean {
  return hanging > 0
}

function isSameList(one: readonly number[], other: readonly number[]): boolean {
  if (one.length !== other.length) return false
  for (let at = 0; at < one.length; at++) if (one[at] !== other[at]) return false
  return true
}

function createWork(): WorkRow {
  return { pending: 0, answers: 0, answerMs: 0, lagMs: 0, left: 0, dropped: 0 }
}

function createEntry(): InstanceLoad {
  // A spread would put most fields into a second allocation.
  const { inUse, consecutiveFailures, isListening, sockets, streams, unansweredMs, asyncMs, sessionIdleMs } = UNUSED
  return {
    instanceId: '',
    inUse,
    consecutiveFailures,
    isListening,
    sockets,
    streams,
    unansweredMs,
    asyncMs,
    sessionIdleMs,
  }
}

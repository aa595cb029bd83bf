import { createDurations, recordDuration, type ServiceId } from '@waiter/base'
import type { FailureReason, InstanceCounts, StandbyCounts, StartReason } from '@waiter/protocol'
import type { InstanceRecord } from '@waiter/schedulers'
import type { ManagedService } from '../services/managed-service.ts'
import type { TrackedInstance } from '../services/tracked-instance.ts'
import { SparingMap } from '../state/sparing-map.ts'

/**
 * The maximum number of services whose start and failure counters are kept. A limit is needed because the counters
 * of a token's service remain while it is idle. Those that have been stopped longest are dropped first.
 */
export const COUNTED_SERVICES_MAX = 10_000
const START_SECONDS = [0.1, 0.3, 1, 3, 10, 30, 100, 300]

type Known = ReadonlyMap<string, TrackedInstance>

/** The facts about a service that decide whether its counters outlive it. */
type CountedService = Pick<ManagedService, 'id' | 'staleness' | 'deletion'> & {
  readonly references: { readonly tokenNames: readonly string[] }
}

export interface CounterSources {
  readonly findService: (id: ServiceId) => CountedService | undefined
  /** Returns the time of a token's last write, or undefined if the token is deleted. */
  readonly findWrittenAt: (token: string) => number | undefined
}

interface Counted extends InstanceCounts {
  tokens: readonly string[]
  /** The tokens that led to the service when it went idle, each with the time of its last write. */
  idleTokens?: readonly (readonly [token: string, writtenAtMs: number])[]
  /** The number of failed instances that have not been replaced yet. */
  unreplaced: number
  standby?: StandbyCounts
  isAtBottleneck?: boolean
}

/**
 * Counts starts and failures of instances, for metrics. The counters of an idle service remain until its tokens change,
 * because Prometheus cannot see an increase in the first sample of a series.
 */
export class InstanceCounters {
  readonly #services = new SparingMap<ServiceId, Counted>(COUNTED_SERVICES_MAX)
  readonly #sources: CounterSources

  constructor(sources: CounterSources) {
    this.#sources = sources
  }

  /** @param known the instances of the service before this change */
  observe(record: InstanceRecord, known: Known): void {
    const before = known.get(record.instanceId)
    if (before?.state === record.state) return
    const counted = this.#open(record.serviceId)
    if (before === undefined) counted.starts[takeStartReason(counted, known)] += 1
    if (record.healthyAtMs !== null && (before?.healthyAtMs ?? null) === null)
      recordDuration(counted.startTimes, record.healthyAtMs - record.startedAtMs)
    if (record.state !== 'failed') return
    const reason = failureReasonOf(record)
    counted.failures[reason] = (counted.failures[reason] ?? 0) + 1
    if (record.standby === undefined) counted.unreplaced += 1
  }

  /** Notes that the leader has removed a service. */
  forget({ id, references, staleness, deletion }: CountedService): void {
    const counted = this.#services.get(id)
    if (counted === undefined) return
    const isIdle = staleness === undefined && deletion?.isUnconditional !== true
    const idleTokens = (isIdle ? references.tokenNames : []).flatMap(token => {
      const writtenAtMs = this.#sources.findWrittenAt(token)
      return writtenAtMs === undefined ? [] : [[token, writtenAtMs] as const]
    })
    // The copy drops the spare capacity that `flatMap` leaves.
    counted.idleTokens = idleTokens.slice()
    if (idleTokens.length === 0) this.#services.delete(id)
    else this.#services.markSpare(id)
  }

  /**
   * @param standby the present figures of the services that have been on standby
   * @param bottlenecks the services whose requests wait, and which more instances would not help
   */
  list(
    standby: Iterable<readonly [ServiceId, StandbyCounts]> = [],
    bottlenecks: ReadonlySet<ServiceId> = new Set(),
  ): readonly InstanceCounts[] {
    const { findService, findWrittenAt } = this.#sources
    for (const [id, counts] of standby) {
      const counted = this.#services.get(id) ?? (findService(id) && this.#open(id))
      if (counted !== undefined) counted.standby = counts
    }
    for (const id of bottlenecks) if (this.#services.get(id) === undefined) this.#open(id)
    for (const [id, counted] of this.#services) {
      counted.isAtBottleneck = bottlenecks.has(id)
      const service = findService(id)
      counted.tokens =
        service?.references.tokenNames ??
        (counted.idleTokens ?? []).filter(([token, atMs]) => findWrittenAt(token) === atMs).map(([token]) => token)
      if (service === undefined && counted.tokens.length === 0) this.#services.delete(id)
    }
    return [...this.#services.values()]
  }

  #open(serviceId: ServiceId): Counted {
    const counted = this.#services.get(serviceId) ?? {
      serviceId,
      tokens: [],
      starts: { first: 0, 'scale-up': 0, replacement: 0 },
      failures: {},
      startTimes: createDurations(START_SECONDS),
      unreplaced: 0,
    }
    this.#services.setNewest(serviceId, counted)
    return counted
  }
}

function takeStartReason(counted: Counted, known: Known): StartReason {
  // A service without any known instance was deleted and created again, so this start does not replace an instance that
  // failed earlier.
  if (known.size === 0) counted.unreplaced = 0
  if (counted.unreplaced > 0) {
    counted.unreplaced -= 1
    return 'replacement'
  }
  for (const { endedAtMs } of known.values()) if (endedAtMs === null) return 'scale-up'
  return 'first'
}

function failureReasonOf({ flags, healthyAtMs, exitCode }: InstanceRecord): FailureReason {
  if (flags.includes('memory-limit-exceeded')) return 'memory'
  if (flags.includes('never-passed-health-checks')) return 'start-timeout'
  if (healthyAtMs === null) return 'start-failed'
  return exitCode === null ? 'other' : 'exited'
}

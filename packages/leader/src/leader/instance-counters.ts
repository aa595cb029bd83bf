import { BoundedMap, createDurations, recordDuration, type ServiceId } from '@waiter/base'
import type { FailureReason, InstanceCounts, StandbyCounts, StartReason } from '@waiter/protocol'
import type { InstanceRecord } from '@waiter/schedulers'

/**
 * The maximum number of services whose start and failure counters are kept. A limit is needed because the counters
 * remain after an idle service is deleted. The least recently changed are dropped first.
 */
export const COUNTED_SERVICES_MAX = 10_000
const START_SECONDS = [0.1, 0.3, 1, 3, 10, 30, 100, 300]

type Known = ReadonlyMap<string, InstanceRecord>

interface Counted extends InstanceCounts {
  /** The number of failed instances that have not been replaced yet. */
  unreplaced: number
  standby?: StandbyCounts
}

/** Counts starts and failures of instances, for metrics. */
export class InstanceCounters {
  readonly #services = new BoundedMap<ServiceId, Counted>(COUNTED_SERVICES_MAX)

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

  /** @param standby the present figures of the services that have been on standby */
  list(standby: Iterable<readonly [ServiceId, StandbyCounts]> = []): readonly InstanceCounts[] {
    for (const [id, counts] of standby) (this.#services.get(id) ?? this.#open(id)).standby = counts
    return [...this.#services.values()]
  }

  #open(serviceId: ServiceId): Counted {
    const counted = this.#services.get(serviceId) ?? {
      serviceId,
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

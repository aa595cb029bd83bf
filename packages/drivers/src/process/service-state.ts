import type { InstanceId, Millis, WaiterError } from '@waiter/base'
import type { InstanceRecord, NoRoom, ServiceRecord, Timer } from '@waiter/schedulers'
import { computeBackoffMs, keepNewestEnded, REST_AFTER_MS, SUCCESS_HEALTHY_MS } from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'
import type { Instance } from './instance.ts'

/** The scheduler's state for one service. */
export interface ServiceState {
  definition: ServiceDefinition
  requested: number
  /** Launches in progress. */
  pending: number
  readonly running: Map<InstanceId, Instance>
  /** In order of their end. */
  ended: InstanceRecord[]
  /** Failed starts in a row, counted in rounds: ten instances that fail together count once. */
  streak: number
  /** No replacement before this. */
  startsFromMs: Millis
  retryTimer: Timer | undefined
  /** Why the last start did not come about; null when it did. */
  problem: WaiterError | null
  /** When it was last used; at first, when it became known here. */
  usedAtMs: Millis
  /** Set while the service is being deleted. */
  deletion: Promise<void> | undefined
}

/** A service of which nothing runs yet. */
export function createServiceState(definition: ServiceDefinition, requested: number, nowMs: Millis): ServiceState {
  return {
    definition,
    requested,
    pending: 0,
    running: new Map(),
    ended: [],
    streak: 0,
    startsFromMs: 0,
    retryTimer: undefined,
    problem: null,
    usedAtMs: nowMs,
    deletion: undefined,
  }
}

/** After this many failed starts in a row, further starts are pointless unless a request waits. */
const VAIN_STREAK = 5

/**
 * Whether a service that fails again and again stays down until a request comes. One that is to run without requests
 * (`idle-timeout-mins: 0`) is always tried again.
 */
export function staysDown(service: ServiceState, nowMs: Millis): boolean {
  const isAlwaysWanted = service.definition.effective['idle-timeout-mins'] === 0
  const isUnused = nowMs - service.usedAtMs >= REST_AFTER_MS
  return isUnused && !isAlwaysWanted && service.streak >= VAIN_STREAK && countActive(service) === 0
}

/** Counts the instances that run and should keep running. */
export function countActive(service: ServiceState): number {
  let active = 0
  for (const instance of service.running.values()) if (instance.isActive) active += 1
  return active
}

/**
 * How many instances are to be started now. Where there is room, one that has failed is replaced while it is being stopped;
 * there are never more than `max-instances`.
 *
 * @param isAlone no other host runs instances of the service, which would count as well
 */
export function countMissing(service: ServiceState, isAlone: boolean): number {
  const { requested, definition, running, pending } = service
  let failing = 0
  for (const instance of running.values()) if (instance.isFailing) failing += 1
  const most = isAlone ? Math.max(requested, definition.effective['max-instances']) : requested
  return Math.max(0, Math.min(requested, most - failing) - pending - countActive(service))
}

/** Instances of all services that run. */
export function countRunning(services: Iterable<ServiceState>): number {
  let count = 0
  for (const { running } of services) count += running.size
  return count
}

/** Instances of all services that have not served yet. */
export function countStarting(services: Iterable<ServiceState>): number {
  let count = 0
  for (const { running } of services) {
    for (const { record } of running.values()) if (record.state === 'starting') count += 1
  }
  return count
}

/** The service as watchers see it. */
export function describeService(service: ServiceState): ServiceRecord {
  const running = [...service.running.values()].map(instance => instance.record)
  // An instance that has ended but whose remains are being stopped is among the ended ones already.
  const instances = [...running.filter(record => record.endedAtMs === null), ...service.ended]
  return { ...describeRequest(service), instances }
}

const NO_PORTS: NoRoom = { place: 'hosts', resources: ['ports'] }

/** What is requested, and why it does not start. */
export function describeRequest(service: ServiceState): Omit<ServiceRecord, 'instances'> {
  const { definition, requested, problem } = service
  const lacksPorts = problem?.code === 'WTR_NO_FREE_PORT' && countActive(service) < requested
  return { definition, requested, startTrouble: problem?.message ?? null, ...(lacksPorts && { noRoom: NO_PORTS }) }
}

/** Adds an ended record; returns those that fall out because there are too many. */
export function applyEnded(service: ServiceState, record: InstanceRecord): readonly InstanceRecord[] {
  service.ended = [...service.ended.filter(other => other.instanceId !== record.instanceId), record]
  const all = service.ended
  service.ended = [...keepNewestEnded(all)]
  return all.filter(other => !service.ended.includes(other))
}

/** A service counts as idle after this time without use. */
const IDLE_AFTER_MS = 1_000
/** After an idle instance has exited with code 0, the leader has this long to say that it needs no replacement. */
const IDLE_EXIT_PAUSE_MS = 500

/** Notes a failure and sets the time of the next start: at once for the first in a row, then with growing waits. */
export function applyFailure(service: ServiceState, instance: Instance, nowMs: Millis): void {
  const wasSuccess = instance.healthyMs >= SUCCESS_HEALTHY_MS
  service.streak = wasSuccess ? 1 : Math.max(service.streak, instance.setup.streak + 1)
  applyBackoff(service, nowMs)
  const isIdleExit = instance.record.state === 'killed' && nowMs - service.usedAtMs >= IDLE_AFTER_MS
  if (isIdleExit) service.startsFromMs = Math.max(service.startsFromMs, nowMs + IDLE_EXIT_PAUSE_MS)
}

/** Sets the earliest time of the next start from the length of the row of failures. */
export function applyBackoff(service: ServiceState, nowMs: Millis): void {
  const delayMs = computeBackoffMs(service.streak, service.definition.effective['restart-backoff-factor'])
  service.startsFromMs = Math.max(service.startsFromMs, nowMs + delayMs)
}

import type { CancelTimer, InstanceId, Millis, WaiterError } from '@waiter/base'
import { type InstanceRecord, type NoRoom, obstacleOf, type ServiceRecord, type StartError } from '@waiter/schedulers'
import {
  computeBackoffMs,
  countAllowed,
  judgeCrash,
  keepNewestEnded,
  REST_AFTER_MS,
  SPARE_RESTARTS_MAX,
  SUCCESS_HEALTHY_MS,
} from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'
import type { Instance } from './instance.ts'

/** The scheduler's state for one service. */
export interface ServiceState {
  definition: ServiceDefinition
  requested: number
  /** Launches in progress. */
  pending: number
  readonly running: Map<InstanceId, Instance>
  /** Ended instances, oldest first. */
  ended: InstanceRecord[]
  /** The number of consecutive failed starts. Instances that fail together count once. */
  streak: number
  /** See `judgeCrash`. */
  spareRestarts: number
  /** The earliest time at which a replacement may start. */
  startsFromMs: Millis
  cancelRetry: CancelTimer | undefined
  /** Why the last start failed, or null if it succeeded. */
  problem: WaiterError | null
  /** Whether missing instances have been waiting for a core for a while. */
  waitsForCpu: boolean
  /** The host's cores if the healthy instances fill them, and otherwise 0. */
  filledCores: number
  /** When the service was last used. Initially, when this scheduler learned of it. */
  usedAtMs: Millis
  /** Set while the service is being deleted. */
  deletion: Promise<void> | undefined
}

/** Creates the state of a service without instances. */
export function createServiceState(definition: ServiceDefinition, requested: number, nowMs: Millis): ServiceState {
  return {
    definition,
    requested,
    pending: 0,
    running: new Map(),
    ended: [],
    streak: 0,
    spareRestarts: SPARE_RESTARTS_MAX,
    startsFromMs: 0,
    cancelRetry: undefined,
    problem: null,
    waitsForCpu: false,
    filledCores: 0,
    usedAtMs: nowMs,
    deletion: undefined,
  }
}

/** After this many consecutive failed starts, a service is restarted only if a request is waiting. */
const VAIN_STREAK = 5

/**
 * Whether a crash-looping service stays down until a request arrives. A service that must run without requests
 * (`idle-timeout-mins: 0`) is always retried.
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

function countStopping(service: ServiceState): number {
  let stopping = 0
  for (const instance of service.running.values()) if (instance.isStopping) stopping += 1
  return stopping
}

/**
 * Counts the instances to start now. An instance starts while others are still stopping, unless that would exceed
 * `max-instances`.
 *
 * @param isAlone false if other hosts may run instances of the service. This host cannot count those, so it replaces a
 *   failed instance only after its last process has exited.
 */
export function countMissing(service: ServiceState, isAlone: boolean): number {
  const { requested, definition, running, pending } = service
  let failing = 0
  for (const instance of running.values()) if (instance.isFailing) failing += 1
  const allowed = countAllowed({ definition, requested, stopping: countStopping(service) })
  return Math.max(0, Math.min(allowed, isAlone ? requested : requested - failing) - pending - countActive(service))
}

/** Sums `mem` over the instances that have not become healthy yet. */
export function sumStartingMemMb(instances: Iterable<Instance>): number {
  let memMb = 0
  for (const { record, setup } of instances) if (record.state === 'starting') memMb += setup.definition.effective.mem
  return memMb
}

/** The service as watchers see it. */
export function describeService(service: ServiceState): ServiceRecord {
  const running = [...service.running.values()].map(instance => instance.record)
  // An ended instance whose leftover processes are still being stopped is already in the list of ended ones.
  const instances = [...running.filter(record => record.endedAtMs === null), ...service.ended]
  return { ...describeRequest(service), instances }
}

const SECRETS_ADVICE = 'To see which secrets the token has: waiter secrets list TOKEN'
const NO_PORTS: NoRoom = { place: 'hosts', resources: ['ports'] }

/** Describes the requested count, and why instances do not start. */
export function describeRequest(service: ServiceState): Omit<ServiceRecord, 'instances'> {
  const { definition, requested, problem } = service
  const isBlocked = problem !== null && countActive(service) < requested
  const lacksPorts = isBlocked && problem.code === 'WTR_NO_FREE_PORT'
  const startError = isBlocked ? startErrorOf(problem) : undefined
  const stopping = countStopping(service)
  return {
    definition,
    requested,
    startTrouble: problem && { ...obstacleOf(problem), ...(startError && { cause: startError.code }) },
    ...(startError && { startError }),
    ...(lacksPorts && { noRoom: NO_PORTS }),
    ...(service.waitsForCpu && { waitsForCpu: true }),
    ...(service.filledCores > 0 && { filledCores: service.filledCores }),
    ...(stopping > 0 && { stopping }),
  }
}

/** Returns the deployment error that a failed launch stands for, if waiting will not help. */
function startErrorOf({ code, message, details }: WaiterError): StartError | undefined {
  if (code === 'WTR_SECRETS_UNAVAILABLE') return { code: 'secrets-unavailable', message, advice: SECRETS_ADVICE }
  return details['problem'] as StartError | undefined
}

/** Adds the record of an ended instance. Returns the records that are evicted to stay within the limit. */
export function applyEnded(service: ServiceState, record: InstanceRecord): readonly InstanceRecord[] {
  service.ended = [...service.ended.filter(other => other.instanceId !== record.instanceId), record]
  const all = service.ended
  service.ended = [...keepNewestEnded(all)]
  return all.filter(other => !service.ended.includes(other))
}

/** A service counts as idle after this time without use. */
const IDLE_AFTER_MS = 1_000
/**
 * The restart delay after an instance of an idle service exits with code 0. It gives the leader time to scale the
 * service down instead of having the instance replaced.
 */
const IDLE_EXIT_PAUSE_MS = 500

/** Records a failure and schedules the next start: at once after a crash or a first failure, then with back-off. */
export function applyFailure(service: ServiceState, instance: Instance, nowMs: Millis): void {
  const healthyMs = instance.record.healthyAtMs === null ? null : instance.healthyMs
  const unusedMs = nowMs - service.usedAtMs
  const { isSpared, spareRestarts } = judgeCrash(service.spareRestarts, { healthyMs, unusedMs })
  service.spareRestarts = spareRestarts
  if (instance.healthyMs >= SUCCESS_HEALTHY_MS) service.streak = 1
  else if (!isSpared) service.streak = Math.max(service.streak, instance.setup.streak + 1)
  if (!isSpared) applyBackoff(service, nowMs)
  const isIdleExit = instance.record.state === 'killed' && unusedMs >= IDLE_AFTER_MS
  if (isIdleExit) service.startsFromMs = Math.max(service.startsFromMs, nowMs + IDLE_EXIT_PAUSE_MS)
}

/** Sets the earliest time of the next start from the number of consecutive failures. */
export function applyBackoff(service: ServiceState, nowMs: Millis): void {
  const delayMs = computeBackoffMs(service.streak, service.definition.effective['restart-backoff-factor'])
  service.startsFromMs = Math.max(service.startsFromMs, nowMs + delayMs)
}

import type { InstanceId, Millis } from '@waiter/base'
import type { ServiceProblem } from '@waiter/protocol'
import {
  type DeploymentErrorConfig,
  decideDeploymentError,
  describeFailingStarts,
  describeProgress,
  describeRecentFailure,
  type StartNews,
} from '@waiter/scaling'
import type { InstanceRecord, StartError } from '@waiter/schedulers'
import { judgeHealthStatus, type ServiceDefinition, type Symptom } from '@waiter/services'
import { describeProblem } from './service-problem.ts'
import { onLeaderClock, type TrackedInstance } from './tracked-instance.ts'

export interface ExamineStartsInput {
  readonly definition: ServiceDefinition
  readonly instances: ReadonlyMap<InstanceId, TrackedInstance>
  /** The running instances that are not being removed. */
  readonly staying: readonly TrackedInstance[]
  /** How many of the `staying` instances are healthy. */
  readonly healthy: number
  /** When an instance was last seen healthy, or 0 if none ever was. */
  readonly hadHealthyAtMs: Millis
  readonly refusal: ServiceProblem | null
  readonly startError: StartError | null
  readonly config: DeploymentErrorConfig
  readonly nowMs: Millis
}

/** The diagnosis of a service's instance starts. */
export interface StartReview {
  /** The reason why no instance can start, or null. */
  readonly problem: ServiceProblem | null
  /** Describes the progress while no instance is healthy yet. */
  readonly progress: string | null
  /** The reason why additional instances fail to start while others are running. */
  readonly failing: string | null
  /** The most relevant output line of a failed instance. */
  readonly output: string | null
  /** Describes the recent failure of an instance that had been serving. */
  readonly recentFailure: string | null
  /** The cause behind `progress` or `failing`. */
  readonly cause?: StartNews['cause']
  /** The kind of the cause behind `problem`, if instances have shown one. */
  readonly problemKind?: string | undefined
  /** What the instances behind `problem` or `progress` have shown. */
  readonly symptom?: Symptom | undefined
  /** The cause behind `recentFailure`. */
  readonly crash?: StartNews['cause']
  /** When this diagnosis next changes through the passage of time alone. */
  readonly nextMs: Millis
}

export const NOTHING_KNOWN: StartReview = {
  problem: null,
  progress: null,
  failing: null,
  output: null,
  recentFailure: null,
  nextMs: Number.POSITIVE_INFINITY,
}

/** Diagnoses why a service's first or further instances fail to start. */
export function examineStarts(input: ExamineStartsInput): StartReview {
  if (isUneventful(input)) return NOTHING_KNOWN
  const { definition, instances, nowMs } = input
  const failed = [...instances.values()]
    .filter(record => record.state === 'failed' && record.healthyAtMs !== null)
    .map(onLeaderClock)
  const { text: recentFailure, cause: crash, untilMs } = describeRecentFailure({ definition, failed, nowMs })
  const starts = input.healthy > 0 ? examineFurtherStarts(input) : examineFirstStarts(input)
  return { ...NOTHING_KNOWN, ...starts, recentFailure, crash, nextMs: Math.min(starts.nextMs, untilMs) }
}

/** Returns true if there is nothing to diagnose: no failures, and no cold start in progress. */
function isUneventful({ instances, staying, healthy, refusal, startError }: ExamineStartsInput): boolean {
  if (refusal !== null || startError !== null || (healthy === 0 && staying.length > 0)) return false
  for (const { state } of instances.values()) if (state === 'failed') return false
  return true
}

type StartsReview = Partial<StartReview> & Pick<StartReview, 'nextMs'>

function examineFurtherStarts(input: ExamineStartsInput): StartsReview {
  const { text, cause, output, untilMs } = lookForFailingStarts(input)
  return { problem: describeProblem(undefined, input.refusal), failing: text, cause, output, nextMs: untilMs }
}

function examineFirstStarts(input: ExamineStartsInput): StartsReview {
  const { definition, healthy, staying, nowMs, refusal, hadHealthyAtMs, startError, config } = input
  const failed = failedStartsSince(input, hadHealthyAtMs)
  const unhealthy = staying
    .filter(record => record.state !== 'healthy' && !isSettling(record.reported, definition))
    .map(onLeaderClock)
  const hasServed = hadHealthyAtMs > 0 || lastSuccessOf(input) > 0
  const blocked = startError !== null && staying.length === 0 ? { schedulerError: startError } : {}
  const found = decideDeploymentError({ definition, healthy, hasServed, failed, unhealthy, config, ...blocked })
  const problem = describeProblem(found, refusal)
  if (problem !== null)
    return { problem, problemKind: found?.kind, symptom: found?.symptom, nextMs: Number.POSITIVE_INFINITY }
  const starting = unhealthy.filter(record => record.state === 'starting')
  const { text, cause, output, untilMs } = describeProgress({ definition, failed, starting, nowMs })
  return { progress: text, cause, symptom: cause?.symptom, output, nextMs: untilMs }
}

/** Returns true if the instance's health check status will soon make it healthy. */
function isSettling({ healthCheckStatus: status }: InstanceRecord, definition: ServiceDefinition): boolean {
  return status !== null && judgeHealthStatus(status, definition) !== 'failed'
}

function lookForFailingStarts(input: ExamineStartsInput): StartNews {
  const { definition, nowMs } = input
  return describeFailingStarts({ definition, failed: failedStartsSince(input, lastSuccessOf(input)), nowMs })
}

function failedStartsSince({ instances }: ExamineStartsInput, sinceMs: Millis): readonly InstanceRecord[] {
  const isFailedStart = (record: TrackedInstance): boolean =>
    record.state === 'failed' && record.healthyAtMs === null && (record.endedAtMs ?? 0) >= sinceMs
  return [...instances.values()].filter(isFailedStart).map(onLeaderClock)
}

/** Returns when an instance last became healthy, or 0 if none ever did. */
function lastSuccessOf({ instances }: ExamineStartsInput): Millis {
  let lastMs = 0
  for (const { healthyAtMs } of instances.values()) lastMs = Math.max(lastMs, healthyAtMs ?? 0)
  return lastMs
}

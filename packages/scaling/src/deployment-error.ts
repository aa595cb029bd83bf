import type { InstanceId } from '@waiter/base'
import { DEPLOYMENT_MESSAGES, type ServiceDefinition } from '@waiter/services'
import { explainStart, type StartCause } from './explain-start.ts'
import { hasExited, type InstanceFacts, isOverMemory } from './instance-facts.ts'
import { stderrLinesOf, stdoutLinesOf } from './last-output.ts'

/** Keys of `messages`, in the order in which they are tried. */
export type DeploymentErrorCode =
  | 'not-enough-memory'
  | 'bad-startup-command'
  | 'tls-error'
  | 'cannot-connect'
  | 'health-check-timed-out'
  | 'bad-socket'
  | 'invalid-health-check-response'
  | 'health-check-requires-authentication'

/** The failure that a person would look at first. */
export interface FailureFacts {
  readonly instanceId: InstanceId
  readonly host: string
  readonly endedAtMs: number | null
  readonly exitCode: number | null
  readonly message: string | null
  /** Last lines that it wrote to stderr, oldest first. */
  readonly stderrLines: readonly string[]
  /** The last lines of stdout. They are known only if stderr is empty. */
  readonly stdoutLines: readonly string[]
}

/** Why no instance of a service gets healthy. */
export interface DeploymentError {
  /** A `DeploymentErrorCode`, or the scheduler's own. */
  readonly code: string
  /** A short, stable text that follows `Deployment error: ` in the response. */
  readonly message: string
  /** The facts, in one sentence; null: the message says all that is known. */
  readonly cause: string | null
  /** What to do about it. */
  readonly advice: string
  readonly failedInstances: number
  readonly failedHosts: number
  readonly newestFailure: FailureFacts | null
}

/** How much evidence a deployment error needs. */
export interface DeploymentErrorConfig {
  readonly minFailedInstances: number
  readonly minHosts: number
}

/** One host is enough: a laptop has only one, and two failures there say as much as two elsewhere. */
export const DEFAULT_DEPLOYMENT_ERROR: DeploymentErrorConfig = { minFailedInstances: 2, minHosts: 1 }

export interface DecideDeploymentErrorInput {
  readonly definition: ServiceDefinition
  readonly healthy: number
  /** True if an instance of this service has been healthy, which proves that it can start. */
  readonly hasServed: boolean
  /** The known failed instances, excluding those that were stopped on request. */
  readonly failed: readonly InstanceFacts[]
  /** The running instances that do not pass health checks, including starting ones. The first one's status is used. */
  readonly unhealthy: readonly InstanceFacts[]
  /** What the scheduler says about the service itself, for example that its image cannot be pulled. */
  readonly schedulerError?: { readonly code: string; readonly message: string; readonly advice: string }
  readonly config: DeploymentErrorConfig
}

/** Says why a service cannot start, or undefined when it can or when it is too early to tell (rules D1 to D13). */
export function decideDeploymentError(input: DecideDeploymentErrorInput): DeploymentError | undefined {
  const { failed, schedulerError } = input
  const newest = newestOf(failed)
  const finding: Finding | undefined = schedulerError ?? (input.healthy === 0 ? findError(input, newest) : undefined)
  if (finding === undefined) return undefined
  const { code, message, advice, cause } = finding
  return {
    code,
    message,
    advice,
    cause: cause?.text ?? null,
    failedInstances: failed.length,
    failedHosts: countHosts(failed),
    newestFailure: newest === undefined ? null : describeFailure(newest),
  }
}

/** `not-enough-memory` when any instance was stopped for using too much memory (rule D11). */
export function decideInstability(failed: readonly InstanceFacts[]): 'not-enough-memory' | undefined {
  return failed.some(isOverMemory) ? 'not-enough-memory' : undefined
}

/** Returns the instance that ended last. */
export function newestOf(instances: readonly InstanceFacts[]): InstanceFacts | undefined {
  let newest: InstanceFacts | undefined
  for (const instance of instances) if (newest === undefined || ageOf(instance) > ageOf(newest)) newest = instance
  return newest
}

/** Starts within this time of each other belong to the same scale-up. */
const TOGETHER_MS = 1_000

interface Finding {
  readonly code: string
  readonly message: string
  readonly advice: string
  readonly cause?: StartCause | undefined
}

function findError(input: DecideDeploymentErrorInput, newest: InstanceFacts | undefined): Finding | undefined {
  const { failed, unhealthy, definition } = input
  const cause = newest && explainStart(newest, definition)
  const code = isEvidenceEnough(input, cause) ? classify(failed) : undefined
  if (code !== undefined) return { code, ...textsOf(code), ...(cause && { cause, advice: cause.advice }) }
  const [first] = unhealthy
  if (first?.healthCheckStatus !== 401) return undefined
  const last = 'health-check-requires-authentication'
  return { code: last, ...textsOf(last), cause: explainStart(first, definition) }
}

/** Requires two failures, or one failure whose cause would make every other start fail too. */
function isEvidenceEnough(input: DecideDeploymentErrorInput, cause?: StartCause): boolean {
  const { failed, unhealthy, hasServed, config } = input
  if (failed.length === 0 || unhealthy.some(instance => isOutliving(instance, newestOf(failed)))) return false
  if (cause?.isCertain && !hasServed) return true
  return failed.length >= config.minFailedInstances && countHosts(failed) >= config.minHosts
}

/**
 * Returns true if this instance started together with a failed one and is still running. It may yet become healthy: it
 * may have caused the other failure, for example by taking the port that both want.
 */
function isOutliving({ startedAtMs }: InstanceFacts, failure: InstanceFacts | undefined): boolean {
  if (failure === undefined) return false
  const isOfItsTime = startedAtMs <= failure.startedAtMs + TOGETHER_MS
  // An instance that started after the failure is only a replacement.
  return isOfItsTime && startedAtMs < (failure.endedAtMs ?? Number.POSITIVE_INFINITY)
}

/** First match wins. */
function classify(failed: readonly InstanceFacts[]): DeploymentErrorCode | undefined {
  const all = (flag: string): boolean => failed.every(instance => instance.flags.includes(flag))
  const none = (flag: string): boolean => !failed.some(instance => instance.flags.includes(flag))
  const exitCode = failed[0]?.exitCode ?? null
  if (failed.every(isOverMemory)) return 'not-enough-memory'
  if (failed.every(instance => hasExited(instance) && instance.exitCode === exitCode)) return 'bad-startup-command'
  if (all('ssl-exception')) return 'tls-error'
  if (none('has-connected')) return 'cannot-connect'
  if (none('has-responded')) return all('timeout-exception') ? 'health-check-timed-out' : 'bad-socket'
  if (all('never-passed-health-checks')) return 'invalid-health-check-response'
  return undefined
}

function textsOf(code: DeploymentErrorCode): { readonly message: string; readonly advice: string } {
  return { message: DEPLOYMENT_MESSAGES[code], advice: ADVICE[code] }
}

/** The default advice for each error, used when no more specific cause is known. */
const ADVICE: Readonly<Record<DeploymentErrorCode, string>> = {
  'not-enough-memory': 'Raise mem, or make the service use less.',
  'bad-startup-command': 'All instances ended with the same exit code. Run cmd by hand and read its output.',
  'tls-error': 'Check that backend-proto and health-check-proto are what the service speaks, and its certificate.',
  'cannot-connect': 'Make the service listen on the port given in the environment variable PORT0, on all interfaces.',
  'health-check-timed-out': 'Make the health check answer faster, or raise grace-period-secs.',
  'bad-socket': 'Check that the service speaks backend-proto on the port in PORT0.',
  'invalid-health-check-response': 'Check health-check-url, and what the service answers there.',
  'health-check-requires-authentication':
    'Set health-check-authentication to standard, or let health-check-url answer without credentials.',
}

function countHosts(instances: readonly InstanceFacts[]): number {
  return new Set(instances.map(instance => instance.host)).size
}

function describeFailure(instance: InstanceFacts): FailureFacts {
  const { instanceId, host, endedAtMs, exitCode, message } = instance
  return {
    instanceId,
    host,
    endedAtMs,
    exitCode,
    message,
    stderrLines: stderrLinesOf(instance),
    stdoutLines: stdoutLinesOf(instance),
  }
}

function ageOf(instance: InstanceFacts): number {
  return instance.endedAtMs ?? instance.startedAtMs
}

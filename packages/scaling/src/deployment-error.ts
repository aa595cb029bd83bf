import type { InstanceId } from '@waiter/base'
import { DEPLOYMENT_MESSAGES, type ServiceDefinition } from '@waiter/services'
import { explainStart, type StartCause } from './explain-start.ts'
import { hasExited, type InstanceFacts, isEndedByPlatform, isOverMemory, signalOf } from './instance-facts.ts'
import { stderrLinesOf, stdoutLinesOf } from './last-output.ts'

/** The deployment error codes, in the order in which they are tested. They are also keys of the `messages` setting. */
export type DeploymentErrorCode =
  | 'not-enough-memory'
  | 'bad-startup-command'
  | 'tls-error'
  | 'cannot-connect'
  | 'health-check-timed-out'
  | 'bad-socket'
  | 'invalid-health-check-response'
  | 'health-check-requires-authentication'

/** The details of the failed instance that is most useful for debugging. */
export interface FailureFacts {
  readonly instanceId: InstanceId
  readonly host: string
  readonly endedAtMs: number | null
  readonly exitCode: number | null
  readonly message: string | null
  /** The last lines of stderr, oldest first. */
  readonly stderrLines: readonly string[]
  /** The last lines of stdout. They are known only if stderr is empty. */
  readonly stdoutLines: readonly string[]
}

/** The reason why no instance of a service becomes healthy. */
export interface DeploymentError {
  /** A `DeploymentErrorCode`, or an error code from the scheduler. */
  readonly code: string
  /** A short, stable text that follows `Deployment error: ` in the response. */
  readonly message: string
  /** The specific cause in one sentence, or null if nothing is known beyond `message`. */
  readonly cause: string | null
  /** The kind of that cause, if it is known. */
  readonly kind: StartCause['kind'] | undefined
  readonly symptom: StartCause['symptom']
  /** Advice on how to fix the problem. */
  readonly advice: string
  readonly failedInstances: number
  readonly failedHosts: number
  readonly newestFailure: FailureFacts | null
}

/** The number of failures that are required before a deployment error is reported. */
export interface DeploymentErrorConfig {
  readonly minFailedInstances: number
  readonly minHosts: number
}

export interface DecideDeploymentErrorInput {
  readonly definition: ServiceDefinition
  readonly healthy: number
  /** True if an instance of this service has been healthy, which proves that it can start. */
  readonly hasServed: boolean
  /** The known failed instances, excluding those that were stopped on request. */
  readonly failed: readonly InstanceFacts[]
  /** The running instances that do not pass health checks, including starting ones. The first one's status is used. */
  readonly unhealthy: readonly InstanceFacts[]
  /** A service-level error from the scheduler, such as an image that cannot be pulled. */
  readonly schedulerError?: { readonly code: string; readonly message: string; readonly advice: string }
  readonly config: DeploymentErrorConfig
}

/** Returns why a service cannot start, or undefined if it can or if it is too early to tell (rules D1 to D13). */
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
    kind: cause?.kind,
    symptom: cause === undefined && code === 'cannot-connect' ? 'closed-port' : cause?.symptom,
    failedInstances: failed.length,
    failedHosts: countHosts(failed),
    newestFailure: newest === undefined ? null : describeFailure(newest),
  }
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
  if (code !== undefined && newest !== undefined) return describeError(code, newest, cause)
  const [first] = unhealthy
  if (first?.healthCheckStatus !== 401) return undefined
  const last = 'health-check-requires-authentication'
  return { code: last, ...textsOf(last), cause: explainStart(first, definition) }
}

function describeError(code: DeploymentErrorCode, newest: InstanceFacts, cause: StartCause | undefined): Finding {
  if (code === 'cannot-connect' && isEndedByPlatform(newest)) return describeLaunchFailure(newest)
  const { message, advice } = textsOf(code)
  // The message for an exit code stays as it is, because programs compare it.
  const signal = code === 'bad-startup-command' && newest.exitCode === null ? signalOf(newest) : undefined
  return { code, message: signal ? `${message} (${signal})` : message, advice: cause?.advice ?? advice, cause }
}

/** An instance that the platform ended had no chance to listen, so advice about ports would mislead. */
function describeLaunchFailure({ message }: InstanceFacts): Finding {
  const advice = 'Read what the instance wrote, and the logs of its platform.'
  const text = `${message?.replace(/\.$/, '')}.`
  return {
    code: 'launch-failed',
    message: 'The instance ended before it was healthy',
    advice,
    cause: { kind: 'launch-failed', text, advice, isCertain: false },
  }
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
  // An instance that started after the failed one had ended is its replacement, so it does not count.
  return isOfItsTime && startedAtMs < (failure.endedAtMs ?? Number.POSITIVE_INFINITY)
}

/** Maps the failures to an error code. The first matching rule wins. */
function classify(failed: readonly InstanceFacts[]): DeploymentErrorCode | undefined {
  const all = (flag: string): boolean => failed.every(instance => instance.flags.includes(flag))
  const none = (flag: string): boolean => !failed.some(instance => instance.flags.includes(flag))
  const exitCode = failed[0]?.exitCode ?? null
  if (failed.every(isOverMemory)) return 'not-enough-memory'
  if (failed.every(instance => hasExited(instance) && instance.exitCode === exitCode)) return 'bad-startup-command'
  if (failed.every(instance => signalOf(instance) !== undefined)) return 'bad-startup-command'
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

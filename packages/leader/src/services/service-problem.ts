import type { ServiceProblem } from '@waiter/protocol'
import type { DeploymentError } from '@waiter/scaling'

/** Returns the error for clients of a service that cannot start: the diagnosis, or else the scheduler's refusal. */
export function describeProblem(
  found: DeploymentError | undefined,
  refusal: ServiceProblem | null,
): ServiceProblem | null {
  if (found === undefined) return refusal && { key: refusal.key, message: refusal.message, details: refusal.details }
  const { code, message, cause, advice, failedInstances, newestFailure } = found
  const newest =
    newestFailure === null
      ? {}
      : {
          'instance-id': newestFailure.instanceId,
          'exit-code': newestFailure.exitCode,
          'instance-message': newestFailure.message,
          stderr: newestFailure.stderrLines,
          ...(newestFailure.stdoutLines.length === 0 ? {} : { stdout: newestFailure.stdoutLines }),
        }
  const facts = { ...(cause === null ? {} : { cause }), advice }
  return { key: code, message, details: { ...facts, 'failed-instances': failedInstances, ...newest } }
}

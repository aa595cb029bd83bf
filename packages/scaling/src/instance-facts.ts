import type { InstanceId } from '@waiter/base'
import type { StartFindings } from '@waiter/services'

/** The part of a scheduler's instance record that the rules about failed starts read. */
export interface InstanceFacts {
  readonly instanceId: InstanceId
  readonly host: string
  readonly port: number
  readonly extraPorts: readonly number[]
  readonly startedAtMs: number
  readonly endedAtMs: number | null
  readonly flags: readonly string[]
  readonly exitCode: number | null
  readonly healthCheckStatus: number | null
  readonly message: string | null
  readonly stderrTail: string
  readonly findings?: StartFindings
}

/** Returns true if Waiter or the kernel killed the instance for exceeding its memory limit. */
export function isOverMemory({ flags, findings }: InstanceFacts): boolean {
  return flags.includes('memory-limit-exceeded') || findings?.memory !== undefined
}

/** Returns true if the instance exited by itself. An instance that Waiter stopped can have an exit code, too. */
export function hasExited(instance: InstanceFacts): boolean {
  return instance.exitCode !== null && !instance.flags.includes('never-passed-health-checks') && !isOverMemory(instance)
}

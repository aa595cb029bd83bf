import type { InstanceId } from '@waiter/base'
import type { EndCause, StartFindings } from '@waiter/services'

/** A shell or a container runtime reports a command that was killed by a signal as this number plus the signal's. */
const SIGNAL_CODE_BASE = 128
/**
 * The signals that an exit code stands for, by number. SIGHUP, SIGINT and SIGTERM are missing, because many programs
 * catch them and then choose such a code themselves.
 */
const SIGNALS: Readonly<Record<number, string>> = {
  4: 'SIGILL',
  5: 'SIGTRAP',
  6: 'SIGABRT',
  7: 'SIGBUS',
  8: 'SIGFPE',
  9: 'SIGKILL',
  11: 'SIGSEGV',
  24: 'SIGXCPU',
  25: 'SIGXFSZ',
  31: 'SIGSYS',
}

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
  readonly endCause?: EndCause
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

/** Returns the name of the signal that ended the instance, unless Waiter sent it. */
export function signalOf(instance: InstanceFacts): string | undefined {
  if (hasExited(instance)) return SIGNALS[(instance.exitCode ?? 0) - SIGNAL_CODE_BASE]
  return instance.endCause?.kind === 'signal' ? instance.endCause.signal : undefined
}

/** Returns true if the platform has said why the instance ended, and neither its command nor a health check did it. */
export function isEndedByPlatform(instance: InstanceFacts): boolean {
  const { exitCode, message, flags } = instance
  if (exitCode !== null || message === null || flags.includes('never-passed-health-checks')) return false
  return !isOverMemory(instance) && signalOf(instance) === undefined
}

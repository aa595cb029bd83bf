import type { Millis } from '@waiter/base'
import type { EffectiveDescription } from '@waiter/services'
import type { InstanceRecord } from '../scheduler.ts'

/** What a platform knows about an instance. `healthyAtMs` is set if an earlier leader saw it pass a health check. */
export type InstanceFacts = Pick<
  InstanceRecord,
  'serviceId' | 'instanceId' | 'host' | 'port' | 'extraPorts' | 'startedAtMs' | 'extra'
> &
  Partial<Pick<InstanceRecord, 'healthyAtMs' | 'logDirectory'>>

/** How an instance ended. `flags` are added to its existing flags. */
export interface Ending extends Partial<Pick<InstanceRecord, 'exitCode' | 'endCause' | 'stderrTail' | 'flags'>> {
  readonly state: 'failed' | 'killed'
  readonly message: string
  /** The time of the end. Default: now. */
  readonly atMs?: Millis | undefined
}

/** Describes a command that exited on its own. */
export interface Exit {
  readonly exitCode: number
  readonly isOutOfMemory?: boolean
  /** The command's last output lines. */
  readonly output?: string
  readonly atMs?: Millis
}

/** The record of an instance before this leader's first health check. */
export function createRecord({ healthyAtMs = null, logDirectory = null, ...facts }: InstanceFacts): InstanceRecord {
  return {
    ...facts,
    state: healthyAtMs === null ? 'starting' : 'healthy',
    healthyAtMs,
    endedAtMs: null,
    flags: [],
    exitCode: null,
    healthCheckStatus: null,
    message: null,
    stderrTail: '',
    logDirectory,
  }
}

export function endRecord(record: InstanceRecord, ending: Ending, wallMs: Millis): InstanceRecord {
  const { atMs = wallMs, flags = [], ...changes } = ending
  // The platform's clock may differ from ours, or report whole seconds.
  const endedAtMs = Math.max(atMs, record.startedAtMs)
  return { ...record, ...changes, flags: [...new Set([...record.flags, ...flags])], endedAtMs }
}

/** Describes an exit. It does not count as a failure if the instance had been healthy and the exit code is 0. */
export function describeExit({ exitCode, output = '', isOutOfMemory, atMs }: Exit, wasHealthy: boolean): Ending {
  const facts = { exitCode, stderrTail: output, atMs }
  if (isOutOfMemory)
    return { ...facts, state: 'failed', message: 'Exceeded allocated memory usage', flags: ['memory-limit-exceeded'] }
  const state = exitCode === 0 && wasHealthy ? 'killed' : 'failed'
  return { ...facts, state, message: `Exited with code ${exitCode}`, endCause: { kind: 'exit' } }
}

/** Describes the end of an instance that failed too many health checks. */
export function describeGivenUp(effective: EffectiveDescription, wasHealthy: boolean): Ending {
  if (wasHealthy) {
    const count = effective['health-check-max-consecutive-failures']
    const message = `Failed ${count} health check${count === 1 ? '' : 's'} in a row`
    return { state: 'failed', message, endCause: { kind: 'health-checks' } }
  }
  const message = `Exceeded grace period of ${effective['grace-period-secs']} seconds`
  return { state: 'failed', message, flags: ['never-passed-health-checks'] }
}

/** Whether two records have the same health state, so that watchers need no event. */
export function isSameHealth(a: InstanceRecord, b: InstanceRecord): boolean {
  return (
    a.state === b.state &&
    a.healthCheckStatus === b.healthCheckStatus &&
    a.findings?.check?.problem === b.findings?.check?.problem &&
    a.findings?.check?.port === b.findings?.check?.port &&
    a.flags.length === b.flags.length
  )
}

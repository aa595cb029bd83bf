import type { InstanceId, Millis, ServiceId } from '@waiter/base'
import type { InstanceRecord, InstanceState } from '@waiter/schedulers'

const NONE: readonly never[] = []
const NO_EXTRA = {}

/** Creates the record that a scheduler reports for a newly started instance. */
export function createInstanceRecord(
  instanceId: InstanceId,
  serviceId: ServiceId,
  state: InstanceState,
  startedAtMs: Millis,
  host = '127.0.0.1',
): InstanceRecord {
  return {
    serviceId,
    instanceId,
    state,
    host,
    port: 10_000,
    extraPorts: NONE,
    startedAtMs,
    healthyAtMs: state === 'healthy' ? startedAtMs : null,
    endedAtMs: null,
    flags: NONE,
    exitCode: null,
    healthCheckStatus: null,
    message: null,
    stderrTail: '',
    logDirectory: null,
    extra: NO_EXTRA,
  }
}

import type { InstanceFacts } from '@waiter/scaling'
import { createServicesConfig, type ServiceDefinition, type ServiceDescription } from '@waiter/services'

let sequence = 0

/** A failed instance that never was healthy, newer than those made before. */
export function facts(flags: readonly string[], more: Partial<InstanceFacts> = {}): InstanceFacts {
  sequence++
  return {
    instanceId: `i${sequence}`,
    host: '127.0.0.7',
    port: 10_169,
    extraPorts: [10_170],
    startedAtMs: sequence,
    endedAtMs: sequence + 10,
    flags,
    exitCode: null,
    healthCheckStatus: null,
    message: null,
    stderrTail: '',
    ...more,
  }
}

/** A service that describes no more than it must, and `changes`. */
export function define(changes: ServiceDescription = {}): ServiceDefinition {
  const core = { cmd: 'true', cpus: 1, mem: 384, version: '1', 'run-as-user': 'me', ...changes }
  const { defaults } = createServicesConfig()
  return {
    id: 's',
    core,
    effective: { ...defaults, ...core, 'metric-group': 'other' } as ServiceDefinition['effective'],
  }
}

import { HEALTH_CHECK_ENTRIES } from '../keys/health-entries.ts'
import type { EffectiveDescription, ServiceDefinition } from '../model/description.ts'
import type { BackendProto } from '../model/parameters.ts'

/** The port, protocol and URL of an instance's health check. */
export interface HealthCheckTarget {
  /** The index of the port to check; 0 means `$PORT0`. */
  readonly portIndex: number
  readonly proto: BackendProto
  /** Path and query of the request. */
  readonly url: string
  /** True if the check must send the service's Basic credentials. */
  readonly isAuthenticated: boolean
}

/** Health checks use the protocol of the backend unless the description says otherwise. */
export function computeHealthCheckTarget(effective: EffectiveDescription): HealthCheckTarget {
  return {
    portIndex: effective['health-check-port-index'],
    proto: effective['health-check-proto'] ?? effective['backend-proto'],
    url: effective['health-check-url'],
    isAuthenticated: effective['health-check-authentication'] === 'standard',
  }
}

/** The method of gRPC's standard health service. */
export const GRPC_HEALTH_PATH = '/grpc.health.v1.Health/Check'

/** Returns true if health checks also ask gRPC's health service (rule M12). */
export function asksGrpcHealth({ core, effective }: Pick<ServiceDefinition, 'core' | 'effective'>): boolean {
  const { proto, url } = computeHealthCheckTarget(effective)
  if (proto !== 'h2' && proto !== 'h2c') return false
  const hasOwnCheck = core['health-check-url'] !== undefined || url !== HEALTH_CHECK_ENTRIES['health-check-url'].default
  return effective['health-check-grpc'] ?? !hasOwnCheck
}

/**
 * Returns the `Host` or `:authority` of a health check to this port (rule M8). Servers that validate the host usually
 * accept `localhost`, but seldom their own IP address.
 */
export function healthCheckHost(effective: EffectiveDescription, port: number): string {
  return effective['health-check-host'] ?? `localhost:${port}`
}

import { assert } from '@waiter/base'
import type { ServiceDefinition } from '../model/description.ts'
import {
  CONFIG_TOKEN_VARIABLE,
  ENV_OWNER_VARIABLE,
  PRIVATE_OWNER_VARIABLE,
  SECRETS_ID_VARIABLE,
} from './private-service.ts'

export interface InstanceEnvironmentInput {
  readonly definition: ServiceDefinition
  readonly clusterName: string
  /** The password with which Waiter authenticates to this service's instances. */
  readonly password: string
  /** The home directory. Undefined if the container image defines it. */
  readonly home: string | undefined
  /** The instance's ports, `$PORT0` first; at least as many as the description asks for. */
  readonly ports: readonly number[]
  /** Extra variables from the scheduler, such as `WAITER_SANDBOX`. They override the user's variables. */
  readonly schedulerVariables?: Readonly<Record<string, string>>
}

/**
 * Builds an instance's environment from the defaults, the user's variables and Waiter's own, which always win. Nothing
 * is inherited from Waiter's process. Never log the result, because it contains the service password.
 */
export function computeInstanceEnvironment(input: InstanceEnvironmentInput): Record<string, string> {
  const { definition, ports } = input
  const { effective, id } = definition
  assert(ports.length >= effective.ports, `an instance of ${id} has as many ports as its description asks for`)
  const {
    [CONFIG_TOKEN_VARIABLE]: token,
    [ENV_OWNER_VARIABLE]: _,
    [PRIVATE_OWNER_VARIABLE]: __,
    [SECRETS_ID_VARIABLE]: ___,
    ...userVariables
  } = effective.env
  const environment: Record<string, string> = {
    // Most application templates listen on PORT, because other platforms set it.
    PORT: String(ports[0]),
    // Python buffers 8 KiB of output when stdout is a file, so logs would miss the latest lines or be empty.
    PYTHONUNBUFFERED: '1',
    ...(input.home === undefined ? {} : { HOME: input.home }),
    ...userVariables,
    LOGNAME: effective['run-as-user'],
    USER: effective['run-as-user'],
    WAITER_CLUSTER: input.clusterName,
    WAITER_CONCURRENCY_LEVEL: String(effective['concurrency-level']),
    WAITER_CPUS: String(effective.cpus),
    WAITER_MEM_MB: String(effective.mem),
    WAITER_METRIC_GROUP: effective['metric-group'],
    WAITER_PASSWORD: input.password,
    WAITER_SERVICE_ID: id,
    WAITER_USERNAME: 'waiter',
    ...(token === undefined ? {} : { WAITER_TOKEN: token }),
    ...input.schedulerVariables,
  }
  for (const [index, port] of ports.entries()) environment[`PORT${index}`] = String(port)
  return environment
}

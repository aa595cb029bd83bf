import type { InstanceId, ServiceId } from '@waiter/base'
import { schedulerError } from '@waiter/schedulers'
import { computeStopGraceMs } from '@waiter/schedulers/driver'
import { computeInstanceEnvironment, listUnsupported, type ServiceDefinition } from '@waiter/services'
import { planFetch } from '../mesos/tasks/fetch-release.ts'
import { assertLaunchSize } from '../mesos/tasks/launch-size.ts'
import { assertDownloadable, type ReleaseSource } from '../release-download.ts'
import type { App } from './messages.ts'

export const CLUSTER_LABEL = 'waiter-cluster'
/**
 * The variable that stores the service definition for the next leader. A label would expose secrets in the Mesos UI.
 */
const DEFINITION_VARIABLE = 'WAITER_DEFINITION'
/** The longest restart back-off. It is the same as for local processes. */
const LAUNCH_DELAY_SECS_MAX = 60
/** A task on an unreachable agent is replaced after this time, which is enough for a restart of the agent. */
export const UNREACHABLE_SECS = 300

export interface AppSettings {
  readonly clusterName: string
  /** The account that all tasks run as. Defaults to the `run-as-user` of each service. */
  readonly user?: string | undefined
  /** If absent, services with a release are rejected. */
  readonly releases?: ReleaseSource | undefined
  passwordFor(id: ServiceId): string
}

/** Converts a service id to the few characters that Marathon allows. Ids end with a hash, so they stay unique. */
export function appIdOf(id: ServiceId): string {
  return `/${id
    .toLowerCase()
    .replace(/[^a-z0-9]/g, '-')
    .replace(/^-+/, '')}`
}

/** Derives an instance id from a Marathon task id, which looks like `APP.instance-UUID._app.1`. */
export function instanceIdOf(serviceId: ServiceId, taskId: string): InstanceId {
  return `${serviceId}.${taskId.replace(/^[^.]*\.(?:instance-)?/, '').replace(/[._]+/g, '-')}`
}

/**
 * Creates the app spec of a service. It has no Marathon health check, because Waiter runs its own.
 *
 * @throws WaiterError `WTR_UNSUPPORTED_SERVICE`
 */
export function createAppSpec(definition: ServiceDefinition, instances: number, settings: AppSettings): object {
  assertSupported(definition, settings)
  const { effective } = definition
  // Port 0 lets Marathon choose the port. Marathon then sets PORT, PORT0 and so on.
  const ports = Array.from({ length: effective.ports }, () => 0)
  const { clusterName } = settings
  const password = settings.passwordFor(definition.id)
  const variables = Object.entries(
    computeInstanceEnvironment({ definition, ports, clusterName, password, home: undefined }),
  )
  const env = Object.fromEntries(variables.filter(([name, value]) => !(/^PORT\d*$/.test(name) && value === '0')))
  const home = 'HOME' in env ? '' : ' HOME="$MESOS_SANDBOX"'
  const fetch = effective.release === undefined ? undefined : planFetch(effective.release, settings.releases)
  const script = `unset ${DEFINITION_VARIABLE}; export WAITER_SANDBOX="$MESOS_SANDBOX"${home};${restorePorts(ports.length)}${fetch?.script ?? ''} exec /bin/bash -c "$1"`
  const stored = { ...env, [DEFINITION_VARIABLE]: JSON.stringify(definition) }
  assertLaunchSize([script, effective.cmd], stored, 'Shorten env or metadata: each value counts six times.')
  return {
    id: appIdOf(definition.id),
    instances,
    // `/bin/sh` may drop variables with a dot in their name. With `--posix`, only the second Bash reads `BASH_ENV`.
    args: ['/bin/bash', '--posix', '-c', script, 'sh', effective.cmd],
    ...(fetch && { fetch: [{ uri: fetch.uri, extract: false, destPath: fetch.file }] }),
    user: settings.user ?? effective['run-as-user'],
    cpus: effective.cpus,
    mem: effective.mem,
    portDefinitions: ports.map(port => ({ port })),
    env: stored,
    labels: { source: 'waiter', user: effective['run-as-user'], [CLUSTER_LABEL]: clusterName },
    backoffSeconds: 1,
    backoffFactor: effective['restart-backoff-factor'],
    maxLaunchDelaySeconds: LAUNCH_DELAY_SECS_MAX,
    taskKillGracePeriodSeconds: Math.ceil(computeStopGraceMs(effective) / 1000),
    // Use the same timeout for replacing and for expunging an unreachable task. If the task comes back afterwards,
    // Marathon then kills it and keeps its replacement.
    unreachableStrategy: { inactiveAfterSeconds: UNREACHABLE_SECS, expungeAfterSeconds: UNREACHABLE_SECS },
  }
}

/**
 * Returns Bash commands that undo Marathon's `--env_vars_prefix`, with which a task gets `PREFIX_PORT0` instead of
 * `PORT0`. The prefix is recognized by the pair of `PORT0` and `PORTS`. Variables of the service's `env` are kept.
 */
function restorePorts(count: number): string {
  const names = ['HOST', 'PORT', 'PORTS', ...Array.from({ length: count }, (_, index) => `PORT${index}`)]
  return [
    `[ -n "$PORT0" ] || for WAITER_ in $(compgen -e -X '!*PORT0'); do`,
    `WAITER_FROM=\${WAITER_%0}S; [ -n "\${!WAITER_FROM}" ] || continue;`,
    `for WAITER_TO in ${names.join(' ')}; do`,
    `WAITER_FROM=\${WAITER_%PORT0}$WAITER_TO; [ -n "\${!WAITER_TO+set}" ] || export "$WAITER_TO=\${!WAITER_FROM}";`,
    'done; done;',
  ].join(' ')
}

/**
 * Reads an app's service definition. Returns undefined if this cluster did not create the app, or it was copied or
 * corrupted.
 */
export function readDefinition(app: App, clusterName: string): ServiceDefinition | undefined {
  if (app.labels?.[CLUSTER_LABEL] !== clusterName) return undefined
  try {
    const definition = JSON.parse(String(app.env?.[DEFINITION_VARIABLE])) as ServiceDefinition
    return appIdOf(definition.id) === app.id && definition.core && definition.effective ? definition : undefined
  } catch {
    return undefined
  }
}

function assertSupported(definition: ServiceDefinition, settings: AppSettings): void {
  const { effective } = definition
  if (settings.user === undefined && effective['run-as-user'] === 'root')
    throw schedulerError(
      'WTR_UNSUPPORTED_SERVICE',
      'Waiter does not run Marathon apps as root. Choose another run-as-user, or ask an administrator to set marathon.user.',
    )
  const foreign = listUnsupported(effective, 'marathon')
  const names = [
    ...foreign.filter(name => name === 'image'),
    ...((effective['cmd-type'] ?? 'shell') === 'shell' ? [] : ['cmd-type']),
    ...foreign.filter(name => name !== 'image'),
  ]
  if (names.length > 0)
    throw schedulerError(
      'WTR_UNSUPPORTED_SERVICE',
      `On Marathon, Waiter runs only shell commands. Remove ${names.join(', ')}, or choose another platform with scheduler.`,
    )
  assertDownloadable(effective, settings.releases)
}

import { schedulerError } from '@waiter/schedulers'
import { carryDottedNames, computeStopGraceMs } from '@waiter/schedulers/driver'
import { type EffectiveDescription, listUnsupported, type ServiceDefinition } from '@waiter/services'
import { assertDownloadable, type ReleaseSource } from '../../release-download.ts'
import type { Resource } from '../api/messages.ts'
import type { Task } from '../state/service-table.ts'
import { planFetch } from './fetch-release.ts'
import { assertLaunchSize } from './launch-size.ts'
import { nameOf } from './task-records.ts'

/**
 * A shell command that sets WAITER_SANDBOX when the task starts. Waiter cannot set the variable in advance, because
 * only the Mesos agent knows the path of the task's working directory.
 */
const SET_SANDBOX = 'export WAITER_SANDBOX="$MESOS_SANDBOX";'
const SET_HOME = 'export HOME="$MESOS_SANDBOX";'
/** Matches the variables that Waiter itself sets in `env`. They are safe, because no executor reads them. */
const WAITER_VARIABLES = 'WAITER_*'

export interface TaskSettings {
  /** Which containerizer of the agents runs images. */
  readonly containerizer: 'mesos' | 'docker'
  /** The account that all tasks run as. Defaults to the `run-as-user` of each service. */
  readonly user?: string | undefined
  /** The variables that a service with an image may set. A name may end with `*`. By default none are allowed. */
  readonly imageEnv?: readonly string[] | undefined
  /** If absent, services with a release are rejected. */
  readonly releases?: ReleaseSource | undefined
  environmentFor(definition: ServiceDefinition, ports: readonly number[]): Readonly<Record<string, string>>
}

/** @throws WaiterError `WTR_UNSUPPORTED_SERVICE` */
export function assertLaunchable(definition: ServiceDefinition, settings: TaskSettings): void {
  const { effective } = definition
  const foreign = listUnsupported(effective, 'mesos')
  if (foreign.length > 0)
    throw schedulerError(
      'WTR_UNSUPPORTED_SERVICE',
      `Mesos does not support ${foreign.join(', ')}. Remove that, or use Kubernetes.`,
    )
  if (effective.image === undefined && (effective['cmd-type'] ?? 'shell') !== 'shell')
    throw schedulerError('WTR_UNSUPPORTED_SERVICE', 'To run a container on Mesos, set image and remove cmd-type.')
  if (settings.user === undefined && effective['run-as-user'] === 'root')
    throw schedulerError(
      'WTR_UNSUPPORTED_SERVICE',
      'Waiter does not run Mesos tasks as root. Choose another run-as-user, or ask an administrator to set mesos.user.',
    )
  if (effective.image !== undefined) assertImageEnv(effective, settings)
  assertDownloadable(effective, settings.releases)
  if (effective.release !== undefined && !effective.cmd)
    throw schedulerError('WTR_UNSUPPORTED_SERVICE', "On Mesos, a release cannot use an image's entry point. Set cmd.")
  // Docker gets each variable as an argument of its own.
  if (effective.image !== undefined && settings.containerizer === 'docker') return
  const { command, variables } = shellOf(definition, new Array(effective.ports).fill(0), settings)
  assertLaunchSize(command, variables, 'Shorten env: each value counts twice.')
}

function shellOf(
  definition: ServiceDefinition,
  ports: readonly number[],
  settings: TaskSettings,
): ReturnType<typeof carryDottedNames> {
  const given = { command: definition.effective.cmd, variables: settings.environmentFor(definition, ports) }
  return definition.effective.image === undefined ? given : carryDottedNames(given)
}

/**
 * Checks `env` against an allowlist. Mesos passes a task's variables to its executor, which can run as root on the
 * agent if the task has an image. A denylist would not do, because too many variables load code or write files
 * (LD_PRELOAD, GCONV_PATH, GLOG_log_dir).
 */
function assertImageEnv({ env }: EffectiveDescription, { imageEnv = [] }: TaskSettings): void {
  const allowed = [WAITER_VARIABLES, ...imageEnv]
  const denied = Object.keys(env).find(
    name => !allowed.some(one => (one.endsWith('*') ? name.startsWith(one.slice(0, -1)) : name === one)),
  )
  if (denied === undefined) return
  throw schedulerError(
    'WTR_UNSUPPORTED_SERVICE',
    `On Mesos, a service with an image may not set ${denied} in env. An administrator can allow it in mesos.image-env.`,
  )
}

/** Creates the TaskInfo of a task. It has no Mesos health check, because Waiter runs its own. */
export function createTaskInfo(
  { stored, service: { definition } }: Task,
  resources: readonly Resource[],
  settings: TaskSettings,
): object {
  const { effective, id } = definition
  const shell = shellOf(definition, stored.ports, settings)
  const variables = Object.entries(shell.variables).map(([name, value]) => ({
    name,
    value,
  }))
  const fetch = effective.release === undefined ? undefined : planFetch(effective.release, settings.releases)
  return {
    ...nameOf(stored),
    name: id,
    resources,
    command: {
      ...commandOf({ ...effective, cmd: shell.command }, fetch?.script ?? ''),
      uris: fetch && [{ value: fetch.uri, extract: false, output_file: fetch.file }],
      user: settings.user ?? effective['run-as-user'],
      environment: { variables },
    },
    container: containerOf(effective, settings),
    // Set the grace period at launch, because the Mesos command executor ignores one that is sent with the KILL call.
    kill_policy: { grace_period: { nanoseconds: Math.round(computeStopGraceMs(effective) * 1e6) } },
    labels: { labels: [{ key: 'waiter/user', value: effective['run-as-user'] }] },
  }
}

/** @param prepare shell commands that run before the service's command */
function commandOf({ cmd, image, env }: EffectiveDescription, prepare: string): object {
  // If the service has an image but no command, `shell: false` makes Mesos run the image's entry point.
  if (image !== undefined) return cmd ? { shell: true, value: `${SET_SANDBOX}${prepare} ${cmd}` } : { shell: false }
  // Bash runs the command, as it does for a local process. `/bin/sh` may drop variables with a dot in their name, so the
  // outer shell is Bash too. Under the name `sh`, it does not read `BASH_ENV`.
  const script = `${SET_SANDBOX}${'HOME' in env ? '' : SET_HOME}${prepare} exec /bin/bash -c "$1"`
  return { shell: false, value: '/bin/bash', arguments: ['sh', '-c', script, 'sh', cmd] }
}

/** Containers use the network of their agent, and listen on the offered ports. */
function containerOf({ image }: EffectiveDescription, { containerizer }: TaskSettings): object | undefined {
  if (image === undefined) return undefined
  if (containerizer === 'docker') return { type: 'DOCKER', docker: { image, network: 'HOST' } }
  return { type: 'MESOS', mesos: { image: { type: 'DOCKER', docker: { name: image } } } }
}

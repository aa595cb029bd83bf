import { type EffectiveDescription, listPodParameters, type ServiceDefinition } from '@waiter/services'
import { schedulerError } from '../../errors.ts'
import { computeStopGraceMs } from '../../stop-grace.ts'
import type { Resource } from '../api/messages.ts'
import type { Task } from '../state/service-table.ts'
import { nameOf } from './task-records.ts'

/** Only the agent knows the path of the sandbox, so a shell sets the variables that hold it. */
const SET_SANDBOX = 'export WAITER_SANDBOX="$MESOS_SANDBOX";'
const SET_HOME = 'export HOME="$MESOS_SANDBOX";'

export interface TaskSettings {
  /** Which containerizer of the agents runs images. */
  readonly containerizer: 'mesos' | 'docker'
  /** The account of all tasks. Undefined: the `run-as-user` of each service. */
  readonly user?: string | undefined
  environmentFor(definition: ServiceDefinition, ports: readonly number[]): Readonly<Record<string, string>>
}

/** @throws WaiterError `WTR_UNSUPPORTED_SERVICE` */
export function assertLaunchable({ effective }: ServiceDefinition): void {
  const foreign = listPodParameters(effective).filter(name => name !== 'gpus')
  if (foreign.length > 0)
    throw schedulerError(
      'WTR_UNSUPPORTED_SERVICE',
      `Mesos does not support ${foreign.join(', ')}. Remove that, or use Kubernetes.`,
    )
  if (effective.image === undefined && (effective['cmd-type'] ?? 'shell') !== 'shell')
    throw schedulerError('WTR_UNSUPPORTED_SERVICE', 'To run a container on Mesos, set image and remove cmd-type.')
}

/** The task has no Mesos health check: Waiter's own checks decide. */
export function createTaskInfo(
  { stored, service: { definition } }: Task,
  resources: readonly Resource[],
  settings: TaskSettings,
): object {
  const { effective, id } = definition
  const variables = Object.entries(settings.environmentFor(definition, stored.ports)).map(([name, value]) => ({
    name,
    value,
  }))
  return {
    ...nameOf(stored),
    name: id,
    resources,
    command: { ...commandOf(effective), user: settings.user ?? effective['run-as-user'], environment: { variables } },
    container: containerOf(effective, settings),
    // The command executor ignores a kill policy in the KILL call.
    kill_policy: { grace_period: { nanoseconds: Math.round(computeStopGraceMs(effective) * 1e6) } },
    labels: { labels: [{ key: 'waiter/user', value: effective['run-as-user'] }] },
  }
}

function commandOf({ cmd, image, env }: EffectiveDescription): object {
  // Without a shell and a value, Mesos runs the entry point of the image.
  if (image !== undefined) return cmd ? { shell: true, value: `${SET_SANDBOX} ${cmd}` } : { shell: false }
  // Bash runs the command, as it does for a local process.
  const script = `${SET_SANDBOX}${'HOME' in env ? '' : SET_HOME} exec /bin/bash -c "$1"`
  return { shell: false, value: '/bin/sh', arguments: ['sh', '-c', script, 'sh', cmd] }
}

/** Containers use the network of their agent, and listen on the offered ports. */
function containerOf({ image }: EffectiveDescription, { containerizer }: TaskSettings): object | undefined {
  if (image === undefined) return undefined
  if (containerizer === 'docker') return { type: 'DOCKER', docker: { image, network: 'HOST' } }
  return { type: 'MESOS', mesos: { image: { type: 'DOCKER', docker: { name: image } } } }
}

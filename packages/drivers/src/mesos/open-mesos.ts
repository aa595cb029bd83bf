import { WaiterError } from '@waiter/base'
import type { Scheduler } from '@waiter/schedulers'
import { readCaFile } from '@waiter/schedulers/driver'
import { computeInstanceEnvironment } from '@waiter/services'
import type { Credentials } from './api/http-client.ts'
import { MesosScheduler, type MesosSchedulerOptions } from './mesos-scheduler.ts'
import type { TaskSettings } from './tasks/task-info.ts'

/** The block `scheduler-config.mesos` of the configuration. */
export interface MesosSettings {
  readonly masters: readonly string[]
  readonly roles: readonly string[]
  readonly credentials?: Credentials | undefined
  readonly 'agent-url'?: string | undefined
  readonly 'agent-credentials'?: Credentials | undefined
  readonly 'ca-file'?: string | undefined
  readonly 'failover-timeout-secs': number
  readonly containerizer: TaskSettings['containerizer']
  readonly 'image-env'?: readonly string[] | undefined
  readonly user?: string | undefined
}

export interface MesosContext extends Omit<MesosSchedulerOptions, 'masters' | 'framework' | 'taskSettings'> {
  readonly clusterName: string
  readonly releases?: TaskSettings['releases']
}

/** @throws WaiterError `WTR_CONFIG` if the settings are invalid */
export function checkMesosSettings(settings: MesosSettings): void {
  if (settings.masters.length === 0)
    throw configError('mesos.masters is empty. List the masters, for example [http://mesos.example.com:5050].')
  readCaFile('mesos', settings)
}

/** Opens the scheduler of a leader. It does not wait for the network. */
export function openMesosScheduler(settings: MesosSettings, context: MesosContext): Scheduler {
  const { masters, roles, credentials, containerizer, user, 'failover-timeout-secs': failoverTimeoutSecs } = settings
  const { clusterName, passwordFor } = context
  const ca = readCaFile('mesos', settings)
  return new MesosScheduler({
    ...context,
    masters,
    masterAccess: { ca, credentials },
    agentUrl: settings['agent-url'],
    agentAccess: { ca, credentials: settings['agent-credentials'] },
    framework: {
      name: clusterName,
      roles: [...new Set(roles)],
      principal: credentials?.principal,
      failoverTimeoutSecs,
    },
    taskSettings: {
      containerizer,
      user,
      releases: context.releases,
      imageEnv: settings['image-env'],
      environmentFor: (definition, ports) =>
        computeInstanceEnvironment({
          definition,
          ports,
          clusterName,
          password: passwordFor(definition.id),
          home: undefined,
        }),
    },
  })
}

function configError(problem: string): WaiterError {
  return new WaiterError(problem, { code: 'WTR_CONFIG' })
}

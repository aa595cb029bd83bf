import { WaiterError } from '@waiter/base'
import type { Scheduler } from '@waiter/schedulers'
import { readCaFile } from '@waiter/schedulers/driver'
import type { Credentials } from '../mesos/api/http-client.ts'
import { type MarathonContext, MarathonScheduler } from './marathon-scheduler.ts'

/** The section `scheduler-config.marathon` of the configuration. */
export interface MarathonSettings {
  readonly urls: readonly string[]
  readonly credentials?: Credentials | undefined
  readonly 'agent-url': string
  readonly 'agent-credentials'?: Credentials | undefined
  readonly 'ca-file'?: string | undefined
  readonly user?: string | undefined
}

/** @throws WaiterError `WTR_CONFIG` if the settings are invalid */
export function checkMarathonSettings(settings: MarathonSettings): void {
  readCaFile('marathon', settings)
  if (settings.urls.length > 0) return
  throw new WaiterError('marathon.urls is empty. Set it, for example to [http://marathon.example.com:8080].', {
    code: 'WTR_CONFIG',
  })
}

/** Opens the scheduler of a leader. It does not wait for the network. */
export function openMarathonScheduler(settings: MarathonSettings, context: MarathonContext): Scheduler {
  const ca = readCaFile('marathon', settings)
  return new MarathonScheduler({
    ...context,
    urls: settings.urls,
    user: settings.user,
    access: { ca, credentials: settings.credentials },
    agentUrl: settings['agent-url'],
    agentAccess: { ca, credentials: settings['agent-credentials'] },
  })
}

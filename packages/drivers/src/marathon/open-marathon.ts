import { WaiterError } from '@waiter/base'
import type { Scheduler } from '@waiter/schedulers'
import { readCaFile } from '@waiter/schedulers/driver'
import { type MarathonContext, MarathonScheduler, type MarathonSettings } from './marathon-scheduler.ts'

export type { MarathonSettings }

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
  return new MarathonScheduler(settings, context)
}

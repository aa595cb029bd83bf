import { silentLogger } from '@waiter/base'
import { CompositeScheduler, type CompositeSchedulerOptions } from '../../src/composite/composite-scheduler.ts'
import type { Scheduler } from '../../src/scheduler.ts'
import { MapStore } from '../support/map-store.ts'

/** A leader's scheduler over these drivers, by name. `stop` ends the leadership. */
export function openComposite(
  drivers: Record<string, () => Scheduler>,
  changes: Partial<CompositeSchedulerOptions> = {},
) {
  const end = new AbortController()
  const scheduler = new CompositeScheduler({
    platforms: Object.entries(drivers).map(([name, open]) => ({
      name,
      open,
      kind: 'memory',
      runsImages: true,
      isRemote: true,
    })),
    store: new MapStore(),
    signal: end.signal,
    log: silentLogger,
    passwordFor: () => 'password',
    ...changes,
  })
  return { scheduler, stop: () => end.abort() }
}

import { silentLogger } from '@waiter/base'
import { type MarathonSettings, openMarathonScheduler } from '@waiter/drivers/marathon'
import { createMemoryStore } from '@waiter/store'
import { createExampleDefinition, type SchedulerContractOptions } from '@waiter/testkit/scheduler-contract'
import type { MarathonContext } from '../../../packages/drivers/src/marathon/marathon-scheduler.ts'
import { CONTRACT_COMMANDS } from '../backend.ts'

/** The driver of a leader of term 5. `stop` ends the leadership. */
export function openScheduler(settings: MarathonSettings, changes: Partial<MarathonContext> = {}) {
  const end = new AbortController()
  const scheduler = openMarathonScheduler(settings, {
    platform: 'marathon',
    clusterName: 'waiter',
    servicePrefix: '',
    term: 5,
    group: 'group',
    store: createMemoryStore(),
    signal: end.signal,
    log: silentLogger,
    passwordFor: id => `password of ${id}`,
    healthySince: () => null,
    ...changes,
  })
  return { scheduler, stop: () => end.abort() }
}

/** The scheduler contract on a Marathon that `open` provides for each case. */
export function contractOn(
  open: () => Promise<AsyncDisposable & { settings: MarathonSettings; clusterName?: string }>,
): SchedulerContractOptions {
  return {
    open: async () => {
      const marathon = await open()
      const context = { store: createMemoryStore(), clusterName: marathon.clusterName ?? 'waiter' }
      let leader = openScheduler(marathon.settings, context)
      return {
        scheduler: leader.scheduler,
        reopen: async () => {
          leader.stop()
          leader = openScheduler(marathon.settings, context)
          return leader.scheduler
        },
        close: async () => {
          leader.stop()
          await marathon[Symbol.asyncDispose]()
        },
      }
    },
    define: (id, behaviour) => createExampleDefinition(id, CONTRACT_COMMANDS[behaviour], { mem: 64 }),
  }
}

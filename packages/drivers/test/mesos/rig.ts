import type { ServiceDescription } from '@waiter/services'
import { createTestLogger, eventually, fastKitchenCommand } from '@waiter/testkit'
import { WarpClock } from '@waiter/testkit/clock'
import { FakeMesos, type FakeMesosOptions } from '@waiter/testkit/mesos'
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import type { Test } from 'tap'
import type { InstanceRecord } from '../../../schedulers/src/scheduler.ts'
import { type Choices, FENCE, openScheduler, TestStore } from './open-scheduler.ts'

export function define(changes: ServiceDescription = {}, id = 's') {
  return createExampleDefinition(id, fastKitchenCommand(), { 'grace-period-secs': 3_600, ...changes })
}

export function idsOf(instances: readonly InstanceRecord[]): string[] {
  return instances.map(({ instanceId }) => instanceId).sort()
}

export async function until(claim: string, isTrue: () => unknown): Promise<void> {
  await eventually(() => isTrue() || undefined, claim)
}

/** A Mesos double and a store, which end with the test. `lead` opens the scheduler of a leader on them. */
export async function startRig(t: Test, options: FakeMesosOptions = {}) {
  const clock = new WarpClock()
  const mesos = await FakeMesos.start({ clock, ...options })
  const store = new TestStore()
  t.teardown(() => mesos[Symbol.asyncDispose]())

  const lead = (choices: Partial<Choices> = {}) => {
    const log = createTestLogger()
    const { scheduler, stop } = openScheduler({ masters: mesos.urls, store, clock, log, ...choices })
    const view = new SchedulerView(scheduler)
    t.teardown(stop)
    const logged = (text: string) => log.records.items.filter(({ message }) => message.includes(text))
    /** Starts the service `s`. Resolves when its instances are healthy and nothing is under way. */
    const serve = async (count: number, changes?: ServiceDescription) => {
      await scheduler.create(define(changes), count, FENCE)
      const instances = await view.untilHealthy('s', count)
      await until('all acknowledgements', () => mesos.running().every(({ updates }) => updates.pending.length === 0))
      await until('suppressed offers', () => [...mesos.master.frameworks.values()].every(it => it.suppressedRoles[0]))
      return instances as [InstanceRecord, ...InstanceRecord[]]
    }
    return { scheduler, view, stop, logged, serve }
  }
  const runningIds = () =>
    mesos
      .running()
      .map(({ info }) => info.task_id.value)
      .sort()
  const callsOf = (type: string) => mesos.calls.items.filter(call => call.type === type)
  /** Lets time pass quickly until the claim is true. */
  const skipUntil = (claim: string, isTrue: () => unknown, stepMs = 200) =>
    until(claim, () => isTrue() || clock.advance(stepMs))
  return { mesos, store, lead, runningIds, callsOf, skipUntil }
}

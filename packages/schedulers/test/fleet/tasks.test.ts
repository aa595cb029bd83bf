import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { schedulerError } from '../../src/errors.ts'
import { FleetScheduler } from '../../src/fleet/fleet-scheduler.ts'
import { MemoryHost } from '../support/memory-host.ts'

const APP = createExampleDefinition('s', 'true')

t.test('a task goes to the emptiest host that can run it, and gets the refusal if none can', async t => {
  const hosts = ['h0', 'h1', 'h2'].map(id => new MemoryHost(id))
  const unfit = new Set<string>()
  const hostTasks = Object.assign(hosts[0]!.machine.tasks, {
    check: async (place: string) => {
      if (unfit.has(place)) throw schedulerError('WTR_NO_ACCOUNT', `no account on ${place}`)
    },
  })
  const fleet = new FleetScheduler({ hostTasks })
  t.teardown(() => fleet.stop())
  fleet.setHosts(hosts)
  await fleet.create(APP, 1, { term: 1 })
  for (const expected of ['h1', 'h2', 'h0']) {
    t.equal(await fleet.tasks!.place(APP), expected)
    unfit.add(expected)
  }
  await t.rejects(fleet.tasks!.place(APP), { code: 'WTR_NO_ACCOUNT', message: 'no account on h1' })
})

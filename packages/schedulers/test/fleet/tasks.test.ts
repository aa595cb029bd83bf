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
      return { isFull: false }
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

t.test('a full host is the last choice for a task, and no choice for one that moves', async t => {
  const hosts = ['h0', 'h1'].map(id => new MemoryHost(id))
  const full = new Set(['h0'])
  const check = async (place: string) => ({ isFull: full.has(place) })
  const fleet = new FleetScheduler({ hostTasks: Object.assign(hosts[0]!.machine.tasks, { check }) })
  t.teardown(() => fleet.stop())
  fleet.setHosts(hosts)
  t.equal(await fleet.tasks!.place(APP), 'h1')
  full.add('h1')
  t.equal(await fleet.tasks!.place(APP), 'h0')
  await t.rejects(fleet.tasks!.place(APP, ['h0']), { code: 'WTR_NO_HOST' })
})

t.test('every host is asked what it runs, also one that comes later', async t => {
  const hosts = ['idle', 'h1', 'late'].map(id => new MemoryHost(id))
  const list = async (id: string) => (id === 'idle' ? [] : [{ id, note: '' }])
  const fleet = new FleetScheduler({ hostTasks: Object.assign(hosts[0]!.machine.tasks, { list }) })
  t.teardown(() => fleet.stop())
  fleet.setHosts(hosts.slice(0, 2))
  const [found, second] = [[] as string[], Promise.withResolvers<void>()]
  await fleet.tasks!.survey!(async ({ id }) => {
    if (found.push(id) === 2) second.resolve()
  })
  t.strictSame(found, ['h1'])
  fleet.setHosts(hosts)
  await second.promise
  t.strictSame(found, ['h1', 'late'])
})

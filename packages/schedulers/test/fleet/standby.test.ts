import { VirtualClock } from '@waiter/testkit/clock'
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { FleetScheduler } from '../../src/fleet/fleet-scheduler.ts'
import { MemoryHost } from '../support/memory-host.ts'

const FENCE = { term: 3 }
const NOTE = { sinceMs: 1, lastRequestMs: 2, wakes: 3, sleptSeconds: 4 }

t.test('an instance on standby names its host, and does not count in the placement of others', async t => {
  const [a, b] = [new MemoryHost('a'), new MemoryHost('b')]
  const clock = new VirtualClock()
  const fleet = new FleetScheduler({ clock })
  fleet.setHosts([a, b])
  t.teardown(() => fleet.stop())
  await using view = new SchedulerView(fleet)
  const create = async (id: string, mem: number): Promise<string> => {
    await fleet.create(createExampleDefinition(id, 'true', { mem }), 1, FENCE)
    return a.has(id) ? 'a' : 'b'
  }
  t.strictSame([await create('large', 4_000), await create('small', 1_000)], ['a', 'b'])
  const large = a.machine.running('large')[0]!
  t.ok(await fleet.setStandby(large, NOTE, FENCE))
  await view.until('the report', () => view.instances('large')[0]?.standby?.place === 'host a')
  t.equal(await create('second', 500), 'a')
  t.ok(await fleet.setStandby(large, null, FENCE))
  await view.until('the return', () => view.instances('large')[0]?.standby === undefined)
  t.equal(await create('third', 500), 'b')
})

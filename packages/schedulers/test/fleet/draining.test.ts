import { WarpClock } from '@waiter/testkit/clock'
import t, { type Test } from 'tap'
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import { FleetScheduler } from '../../src/fleet/fleet-scheduler.ts'
import { MemoryHost } from '../support/memory-host.ts'

const FENCE = { term: 3 }
const SERVICE = createExampleDefinition('s', 'true')
const LIMITS = { lostAfterMs: 2_000, givenUpAfterMs: 10_000 }

async function rig(test: Test) {
  const hosts = [new MemoryHost('a'), new MemoryHost('b'), new MemoryHost('c')] as const
  const clock = new WarpClock()
  const fleet = new FleetScheduler({ clock, limits: LIMITS })
  fleet.setHosts(hosts)
  const view = new SchedulerView(fleet)
  test.teardown(async () => {
    fleet.stop()
    await view[Symbol.asyncDispose]()
  })
  await fleet.create(SERVICE, 3, FENCE)
  await view.untilHealthy('s', 3)
  const leaving = (): string[] =>
    view
      .instances('s')
      .filter(record => record.hostDrains && record.endedAtMs === null)
      .map(({ host }) => host)
      .sort()
  const untilLeaving = (...want: readonly string[]) =>
    view.until(`${want} to be left`, () => JSON.stringify(leaving()) === JSON.stringify(want))
  return { fleet, view, hosts, leaving, untilLeaving }
}

t.test('a draining host gets no new instances, and its instances are marked for replacement', async test => {
  const { fleet, view, hosts, untilLeaving } = await rig(test)
  fleet.setDraining(new Set(['a']))
  await untilLeaving('a')
  await fleet.scale('s', 7, FENCE)
  await view.untilHealthy('s', 7)
  test.strictSame(
    hosts.map(host => host.requested('s')),
    [1, 3, 3],
  )
  test.match(fleet.describeHosts(), [
    { hostId: 'a', contact: 'up', drains: true, isEvacuating: true, instances: 1 },
    { hostId: 'b', drains: false, isEvacuating: false, instances: 3 },
    { hostId: 'c', drains: false, isEvacuating: false, instances: 3 },
  ])
  fleet.setDraining(new Set())
  await untilLeaving()
})

t.test('if all hosts are draining, they keep their instances and start new ones', async test => {
  const { fleet, view, leaving, untilLeaving } = await rig(test)
  fleet.setDraining(new Set(['a', 'b']))
  await untilLeaving('a', 'b')
  fleet.setDraining(new Set(['a', 'b', 'c']))
  await untilLeaving()
  await fleet.scale('s', 4, FENCE)
  await view.untilHealthy('s', 4)
  test.strictSame(leaving(), [])
})

t.test('a host is evacuated only while another reachable host can take its instances', async test => {
  const { fleet, hosts, untilLeaving } = await rig(test)
  const [, b, c] = hosts
  fleet.setDraining(new Set(['a', 'b']))
  await untilLeaving('a', 'b')
  await c.cutOff()
  await untilLeaving()
  fleet.setHosts([...hosts, new MemoryHost('d')])
  await untilLeaving('a', 'b')
  test.equal(b.requested('s'), 1)
})

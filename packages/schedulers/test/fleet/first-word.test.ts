import { VirtualClock } from '@waiter/testkit/clock'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import { FleetScheduler } from '../../src/fleet/fleet-scheduler.ts'
import { MemoryHost } from '../support/memory-host.ts'

const FENCE = { term: 3 }
const SHOP = createExampleDefinition('shop', 'true')

/** A new leader's fleet of three hosts, of which the first runs a service. */
async function openFleet(t: Test, silentCount: number) {
  const clock = new VirtualClock()
  const hosts = [new MemoryHost('a'), new MemoryHost('b'), new MemoryHost('c')] as const
  await hosts[0].create(SHOP, 1, FENCE)
  for (const host of hosts.slice(0, silentCount)) await host.cutOff()
  const fleet = new FleetScheduler({ clock })
  t.teardown(() => fleet.stop())
  fleet.setHosts(hosts)
  const startMs = clock.nowMs()
  const events = fleet.watch(new AbortController().signal)[Symbol.asyncIterator]()
  const listedAfterMs = events.next().then(() => clock.nowMs() - startMs)
  await clock.settle()
  return { clock, hosts, fleet, listedAfterMs }
}

for (const [silentCount, waitMs] of [0, 150, 1_000].entries())
  t.test(`with ${silentCount} silent hosts, the watch begins after ${waitMs} ms`, async t => {
    const { clock, listedAfterMs } = await openFleet(t, silentCount)
    for (let step = 0; step < 20; step++) await clock.advance(50)
    t.equal(await listedAfterMs, waitMs)
  })

t.test('an order waits longer than the watch, so that it starts nothing that a late host runs', async t => {
  const { clock, hosts, fleet } = await openFleet(t, 1)
  await clock.advance(200)
  const created = fleet.create(SHOP, 1, FENCE)
  hosts[0].restore()
  await clock.advance(500)
  await created
  t.strictSame(
    hosts.map(host => host.requested(SHOP.id)),
    [1, 0, 0],
  )
})

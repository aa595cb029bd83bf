import { setImmediate as nextTurn } from 'node:timers/promises'
import { WarpClock } from '@waiter/testkit/clock'
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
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

/** Runs one instance of a deployed service on the host `a`, and drains that host. */
async function drainDeployed(test: Test, maxInstances: number) {
  const fetches: { readonly hostId: string; readonly end: PromiseWithResolvers<void> }[] = []
  const hosts = ['a', 'b', 'c'].map(hostId =>
    Object.assign(new MemoryHost(hostId), {
      prefetch: () => fetches[fetches.push({ hostId, end: Promise.withResolvers() }) - 1]!.end.promise,
    }),
  )
  const clock = new WarpClock()
  const fleet = new FleetScheduler({ clock, limits: LIMITS })
  fleet.setHosts(hosts)
  const view = new SchedulerView(fleet)
  test.teardown(async () => {
    for (const { end } of fetches) end.resolve()
    fleet.stop()
    await view[Symbol.asyncDispose]()
  })
  const keys = { 'max-instances': maxInstances, release: `sha256:${'0'.repeat(64)}` }
  await fleet.create(createExampleDefinition('s', 'true', keys), 1, FENCE)
  await view.untilHealthy('s', 1)
  fleet.setDraining(new Set(['a']))
  await nextTurn()
  const isLeaving = (): boolean => view.instances('s').some(({ hostDrains }) => hostDrains)
  return { fleet, view, hosts, clock, fetches, isLeaving }
}

t.test('at its limit, an instance leaves a draining host only when the next host has its code', async test => {
  const { fleet, view, hosts, fetches, isLeaving } = await drainDeployed(test, 1)
  test.strictSame([fetches.map(({ hostId }) => hostId), isLeaving()], [['b'], false])
  test.equal(fleet.describeHosts()[0]!.isEvacuating, true, 'the host waits meanwhile')
  await fleet.create(createExampleDefinition('other', 'true'), 1, FENCE)
  test.equal(hosts[1]!.requested('other'), 1, 'b is now fuller than c')
  fetches[0]!.end.resolve()
  await view.until('the instance to be marked', isLeaving)
  await fleet.kill({ ...view.instances('s')[0]!, graceMs: 0, reason: 'It moves.' }, FENCE)
  await fleet.scale('s', 1, FENCE)
  test.strictSame(
    hosts.map(host => host.requested('s')),
    [0, 1, 0],
  )
})

t.test('a download that fails or hangs does not keep an instance on a draining host', async test => {
  const failing = await drainDeployed(test, 1)
  failing.fetches[0]!.end.reject(new Error('the disk is full'))
  await test.resolves(failing.view.until('the instance to be marked', failing.isLeaving))
  const hanging = await drainDeployed(test, 1)
  hanging.clock.advance(10_000)
  await test.resolves(hanging.view.until('the instance to be marked', hanging.isLeaving))
})

t.test('below its limit, an instance is replaced at once, because it serves until its successor does', async test => {
  const { view, fetches, isLeaving } = await drainDeployed(test, 2)
  await view.until('the instance to be marked', isLeaving)
  test.strictSame(fetches, [])
})

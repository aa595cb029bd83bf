import { VirtualClock } from '@waiter/testkit/clock'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import { schedulerError } from '../../src/errors.ts'
import { FleetScheduler } from '../../src/fleet/fleet-scheduler.ts'
import { MemoryHost } from '../support/memory-host.ts'

const FENCE = { term: 3 }
const SINGLE = createExampleDefinition('s', 'true', { 'single-instance': true })

async function openFleet(t: Test, hosts: readonly MemoryHost[]) {
  const clock = new VirtualClock()
  const fleet = new FleetScheduler({ clock })
  fleet.setHosts(hosts)
  t.teardown(() => fleet.stop())
  await clock.settle()
  const silent = () => fleet.findSilentHosts(({ id }) => id === 's').map(one => `${one.hostId} ${one.instances}`)
  return { clock, fleet, silent }
}

t.test('an unreachable host may run its instance until it has confirmed the deletion', async t => {
  const [a, b] = [new MemoryHost('a'), new MemoryHost('b')]
  const { clock, fleet, silent } = await openFleet(t, [a, b])
  await fleet.create(SINGLE, 1, FENCE)
  t.strictSame(silent(), [])
  await Promise.all([a.cutOff(), b.cutOff()])
  await clock.advance(20_000)
  t.strictSame(silent(), ['a some', 'b none'])
  await fleet.delete('s', FENCE)
  t.strictSame(silent(), ['a some', 'b none'])
  a.restore()
  await clock.advance(1_000)
  t.strictSame([a.has('s'), silent()], [false, ['b none']])
})

t.test('a host that the leader has never reached may run anything', async t => {
  const host = new MemoryHost('a')
  await host.cutOff()
  t.strictSame((await openFleet(t, [host])).silent(), ['a unknown'])
})

t.test('a start whose answer is lost is not repeated on another host', async t => {
  const [a, b] = [new MemoryHost('a'), new MemoryHost('b')]
  const { fleet, silent } = await openFleet(t, [a, b])
  a.create = () => Promise.reject(schedulerError('WTR_HOST_UNREACHABLE', 'no answer'))
  for (const attempt of ['first', 'second']) await t.rejects(fleet.create(SINGLE, 1, FENCE), /no answer/, attempt)
  t.notOk(b.has('s'))
  await a.cutOff()
  t.strictSame(silent(), ['a some'])
})

t.test('a host that has not answered a start may run an ordinary service, even after its deletion', async t => {
  const [a, b] = [new MemoryHost('a'), new MemoryHost('b')]
  const { fleet, silent } = await openFleet(t, [a, b])
  a.create = async () => {
    await a.cutOff()
    throw schedulerError('WTR_HOST_UNREACHABLE', 'no answer')
  }
  await fleet.create(createExampleDefinition('s', 'true'), 1, FENCE)
  t.ok(b.has('s'))
  await fleet.delete('s', FENCE)
  t.strictSame(silent(), ['a some'])
})

t.test('a service that waits for its first instance is stored on a host, or refused', async t => {
  const [a, b] = [new MemoryHost('a'), new MemoryHost('b')]
  const { fleet } = await openFleet(t, [a, b])
  for (const host of [a, b]) host.refusal = 'WTR_NO_ACCOUNT'
  await t.rejects(fleet.create(SINGLE, 0, FENCE), { code: 'WTR_NO_ACCOUNT' })
  b.refusal = undefined
  await fleet.create(SINGLE, 0, FENCE)
  t.ok(b.has('s'))
})

import { WarpClock } from '@waiter/testkit/clock'
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import { FleetScheduler } from '../../src/fleet/fleet-scheduler.ts'
import type { InstanceRecord } from '../../src/scheduler.ts'
import { MemoryHost } from '../support/memory-host.ts'

const FENCE = { term: 3 }
const SERVICE = createExampleDefinition('s', 'true')
const LIMITS = { lostAfterMs: 2_000, givenUpAfterMs: 10_000 }

interface Rig {
  readonly fleet: FleetScheduler
  readonly view: SchedulerView
  readonly clock: WarpClock
  readonly hosts: readonly [MemoryHost, MemoryHost, MemoryHost]
}

function rig(test: Test, clock: WarpClock = new WarpClock()): Rig {
  const hosts = [new MemoryHost('a'), new MemoryHost('b'), new MemoryHost('c')] as const
  const fleet = new FleetScheduler({ clock, limits: LIMITS })
  fleet.setHosts(hosts)
  const view = new SchedulerView(fleet)
  test.teardown(async () => {
    fleet.stop()
    await view[Symbol.asyncDispose]()
  })
  return { fleet, view, clock, hosts }
}

const hostsOf = (records: readonly InstanceRecord[]): string[] => records.map(record => record.host).sort()

t.test('instances of one service are spread over hosts, and each reports its host', async test => {
  const { fleet, view, hosts } = rig(test)
  await fleet.create(SERVICE, 2, FENCE)
  await fleet.scale('s', 4, FENCE)
  const healthy = await view.untilHealthy('s', 4)
  test.strictSame(hosts.map(host => host.requested('s')).sort(), [1, 1, 2])
  for (const record of healthy) test.equal(record.extra['fleet/host-id'], record.host)
  test.equal(view.services.get('s')?.requested, 4)
})

t.test('the use of a service is reported to its hosts, except disconnected ones', async test => {
  const { fleet, view, clock, hosts } = rig(test)
  const [a, b, c] = hosts
  await fleet.create(SERVICE, 2, FENCE)
  await view.untilHealthy('s', 2)
  fleet.noteUse('s')
  fleet.noteUse('unknown')
  const heard = (): number => hosts.filter(({ used }) => used.length === 1 && used[0] === 's').length
  test.equal(heard(), 2)
  const holder = [a, b, c].find(host => host.has('s')) ?? a
  await holder.cutOff()
  clock.advance(LIMITS.lostAfterMs)
  await view.until('the instance is lost', () => view.instances('s').some(record => record.hostContact === 'lost'))
  fleet.noteUse('s')
  test.equal(holder.used.length, 1)
})

t.test('instances of a disconnected host keep running, and count until it is declared dead', async test => {
  const { fleet, view, clock, hosts } = rig(test)
  const [a] = hosts
  await fleet.create(SERVICE, 3, FENCE)
  const before = await view.untilHealthy('s', 3)
  await a.cutOff()
  clock.advance(LIMITS.lostAfterMs)
  const lost = await view.until('the instance is lost', () =>
    view.inState('s', 'healthy').find(record => record.hostContact === 'lost'),
  )
  test.equal(lost.host, 'a')
  test.equal(view.services.get('s')?.requested, 3, 'it counts')
  await test.rejects(fleet.kill({ ...lost, graceMs: 0, reason: 'no' }, FENCE), { code: 'WTR_HOST_UNREACHABLE' })
  await test.rejects(fleet.logs(lost, ''), { code: 'WTR_HOST_UNREACHABLE' })
  clock.advance(LIMITS.givenUpAfterMs)
  await view.until('two count', () => view.services.get('s')?.requested === 2)
  test.equal(view.inState('s', 'healthy').length, 3, 'whoever reaches it may use it')
  await fleet.scale('s', 3, FENCE)
  await view.untilHealthy('s', 4)
  test.equal(view.services.get('s')?.requested, 3, 'another one runs instead')

  a.restore()
  clock.advance(1_000)
  await view.until('all count again', () => view.services.get('s')?.requested === 4)
  const healthy = view.inState('s', 'healthy')
  test.equal(healthy.length, 4, 'one more than wanted: whoever leads chooses who goes')
  test.ok(healthy.every(record => record.hostContact === undefined))
  for (const { instanceId } of before) test.ok(healthy.some(record => record.instanceId === instanceId))
  test.notOk(
    a.orders.some(({ name }) => name === 'kill' || name === 'delete'),
    'it was told to stop nothing',
  )
  test.strictSame(await fleet.kill({ ...lost, graceMs: 0, reason: 'surplus' }, FENCE), { kind: 'killed' })
})

t.test('a service whose hosts are all declared dead can be started elsewhere', async test => {
  const { fleet, view, clock, hosts } = rig(test)
  await fleet.create(SERVICE, 1, FENCE)
  const [only] = await view.untilHealthy('s', 1)
  await hosts.find(host => host.hostId === only?.host)?.cutOff()
  clock.advance(LIMITS.givenUpAfterMs)
  await view.until('nothing counts', () => view.services.get('s')?.requested === 0)
  await fleet.scale('s', 1, FENCE)
  await view.untilHealthy('s', 2)
  test.not(hostsOf(view.inState('s', 'healthy'))[0], hostsOf(view.inState('s', 'healthy'))[1])
})

t.test('deletions and changes that a host missed are applied when it returns', async test => {
  const { fleet, view, clock, hosts } = rig(test)
  const [a] = hosts
  const other = createExampleDefinition('t', 'true')
  await fleet.create(SERVICE, 3, FENCE)
  await fleet.create(other, 3, FENCE)
  await view.untilHealthy('t', 3)
  await a.cutOff()
  clock.advance(LIMITS.lostAfterMs)
  await view.until('it is lost', () => view.inState('s', 'healthy').some(record => record.hostContact === 'lost'))
  await test.rejects(fleet.delete('s', FENCE), { code: 'WTR_HOST_UNREACHABLE' }, 'not gone yet')
  clock.advance(LIMITS.givenUpAfterMs)
  await view.until('it is given up', () => view.inState('s', 'healthy').some(it => it.hostContact === 'given-up'))
  await fleet.delete('s', FENCE)
  await view.until('the service is gone', () => !view.services.has('s'))
  const changed = { ...other, effective: { ...other.effective, 'concurrency-level': 7 } }
  await fleet.update(changed, FENCE)
  a.restore()
  clock.advance(1_000)
  await view.until('it is heard', () => view.inState('t', 'healthy').every(it => it.hostContact === undefined))
  await view.until('the change has come', () => a.definition('t')?.effective['concurrency-level'] === 7)
  test.notOk(a.has('s'))
  test.notOk(view.services.has('s'))
})

t.test('a removed host takes its instances with it; the service stays listed', async test => {
  const { fleet, view, hosts } = rig(test)
  await fleet.create(SERVICE, 1, FENCE)
  const [only] = await view.untilHealthy('s', 1)
  fleet.setHosts(hosts.filter(host => host.hostId !== only?.host))
  const ended = await view.untilEnded('s', only?.instanceId ?? '')
  test.equal(ended.state, 'killed')
  test.match(ended.message, /left the cluster/)
  await view.until('nothing is requested', () => view.services.get('s')?.requested === 0)
  await fleet.scale('s', 1, FENCE)
  const [next] = await view.untilHealthy('s', 1)
  test.not(next?.host, only?.host)
  await fleet.delete('s', FENCE)
  await view.until('the service is gone', () => !view.services.has('s'))
})

t.test('a host that joins is listed with what it runs', async test => {
  const { fleet, view, hosts } = rig(test)
  const newcomer = new MemoryHost('d')
  await newcomer.create(SERVICE, 2, FENCE)
  await view.until('a listing', () => view.listings === 1)
  fleet.setHosts([...hosts, newcomer])
  await view.untilHealthy('s', 2)
  test.equal(view.listings, 2)
})

for (const code of ['WTR_NO_FREE_PORT', 'WTR_NO_ACCOUNT', 'WTR_UNFIT_HOST'] as const) {
  t.test(`a host that cannot start anything (${code}) is skipped, and then avoided`, async test => {
    const { fleet, view, hosts } = rig(test)
    const [a] = hosts
    a.refusal = code
    await fleet.create(SERVICE, 3, FENCE)
    await view.untilHealthy('s', 3)
    test.equal(a.requested('s'), 0)
    for (const host of hosts) host.refusal = code
    await test.rejects(fleet.scale('s', 4, FENCE), { code }, 'what the last one said')
  })
}

t.test('an instance moves to another host if its host cannot get the release', async test => {
  const { fleet, view, clock, hosts } = rig(test)
  const troubled = new MemoryHost('0')
  troubled.machine.program.refuses = () => ({ place: 'hosts', resources: ['ports'] })
  troubled.watch = async function* (signal) {
    for await (const event of MemoryHost.prototype.watch.call(troubled, signal))
      yield event.kind === 'service'
        ? { ...event, noRoom: undefined, startTrouble: { cause: 'start-refused', message: 'Its disk is full.' } }
        : event
  }
  fleet.setHosts([troubled, ...hosts])
  await view.until('all hosts', () => view.listings > 0)
  await fleet.create({ ...SERVICE, effective: { ...SERVICE.effective, release: 'sha256:1' } }, 1, FENCE)
  test.equal(troubled.requested('s'), 1)
  clock.fastForward(test, 500)
  await view.untilHealthy('s', 1)
  test.equal(troubled.requested('s'), 0)
})

t.test('instances that full hosts reject move round-robin until a host has capacity', async test => {
  const { fleet, view, clock, hosts } = rig(test)
  const [a, , c] = hosts
  let roomy: MemoryHost | undefined
  for (const host of hosts)
    host.machine.program.refuses = () => (host === roomy ? undefined : { place: 'hosts', resources: ['ports'] })
  await fleet.create(SERVICE, 1, FENCE)
  clock.fastForward(test, 500)
  await view.until('the last host to refuse', () => c.requested('s') === 1)
  roomy = a
  test.strictSame(hostsOf(await view.untilHealthy('s', 1)), ['a'])
  await view.until('the end of the refusal', () => view.services.get('s')?.noRoom === undefined)
  const counts = view.history.flatMap(event => (event.kind === 'service' ? event.requested : []))
  test.strictSame(new Set(counts), new Set([1]), 'its count does not change meanwhile')
})

t.test('a command that every host would reject is not tried on other hosts', async test => {
  const { fleet, hosts } = rig(test)
  for (const host of hosts) host.refusal = 'WTR_UNSUPPORTED_SERVICE'
  await test.rejects(fleet.create(SERVICE, 1, FENCE), { code: 'WTR_UNSUPPORTED_SERVICE' })
  test.equal(hosts.flatMap(host => host.orders).length, 1)
})

t.test(
  'a service that does not come up on a host is moved to another; its count does not change meanwhile',
  async test => {
    const { fleet, view, hosts } = rig(test)
    const [a] = hosts
    a.failsStarts = true
    await fleet.create(SERVICE, 1, FENCE)
    const [healthy] = await view.untilHealthy('s', 1)
    test.not(healthy?.host, 'a')
    test.notOk(a.has('s'))
    test.match(fleet.listFailedPlaces('s'), [{ place: 'host a', isAvoided: true }])
    const counts = view.history.flatMap(event => (event.kind === 'service' ? [event.requested] : []))
    test.strictSame([...new Set(counts)], [1])
  },
)

t.test('one instance runs on a host and the next one fails there: it is started on another', async test => {
  const { fleet, view, hosts } = rig(test)
  await fleet.create(SERVICE, 1, FENCE)
  const [first] = await view.untilHealthy('s', 1)
  const host = hosts.find(({ hostId }) => hostId === first?.host)
  if (host === undefined) return test.fail('no host has it')
  host.failsStarts = true
  await fleet.scale('s', 4, FENCE)
  const healthy = await view.untilHealthy('s', 4)
  test.equal(hostsOf(healthy).filter(name => name === host.hostId).length, 1)
  await view.until('the count', () => view.services.get('s')?.requested === 4)
  test.equal(host.requested('s'), 1)
})

t.test('requested instances that do not run can be cancelled on any host', async test => {
  const { fleet, view, hosts } = rig(test)
  await fleet.create(SERVICE, 3, FENCE)
  await view.untilHealthy('s', 3)
  test.equal(await fleet.lower('s', 1, FENCE), false, 'all of them run')
  for (const host of hosts) host.failsStarts = true
  await fleet.scale('s', 6, FENCE)
  test.equal(await fleet.lower('s', 4, FENCE), true)
  await view.until('the lower count', () => view.services.get('s')?.requested === 4)
  test.equal(view.inState('s', 'healthy').length, 3)
})

t.test('without a reachable host nothing starts, and the reason is reported', async test => {
  const { fleet, view, clock, hosts } = rig(test)
  await view.until('a listing', () => view.listings === 1)
  for (const host of hosts) await host.cutOff()
  clock.advance(LIMITS.lostAfterMs)
  await fleet
    .create(SERVICE, 1, FENCE)
    .then(() => test.fail('nobody can have started it'))
    .catch(error => test.match(error.code, /^WTR_(NO_HOST|HOST_UNREACHABLE)$/))
})

t.test('a new leader waits briefly for unresponsive hosts, then starts without them', async test => {
  const clock = new WarpClock()
  const hosts = [new MemoryHost('a'), new MemoryHost('b')] as const
  await hosts[0].create(SERVICE, 1, FENCE)
  await hosts[1].cutOff()
  const fleet = new FleetScheduler({ clock, limits: LIMITS })
  test.teardown(() => fleet.stop())
  fleet.setHosts(hosts)
  await using view = new SchedulerView(fleet)
  test.equal(view.listings, 0)
  clock.advance(1_000)
  await view.untilHealthy('s', 1)
  await fleet.scale('s', 2, FENCE)
  await view.untilHealthy('s', 2)
  test.equal(hosts[0].requested('s'), 2)
})

t.test('orders of a deposed leader are refused by every host that its successor has contacted', async test => {
  const { fleet, view, hosts } = rig(test)
  await fleet.create(SERVICE, 3, FENCE)
  await view.untilHealthy('s', 3)
  const successor = new FleetScheduler({ limits: LIMITS })
  test.teardown(() => successor.stop())
  successor.setHosts(hosts)
  await using after = new SchedulerView(successor)
  await after.untilHealthy('s', 3)
  await successor.scale('s', 6, { term: FENCE.term + 1 })
  await test.rejects(fleet.scale('s', 9, FENCE), { code: 'WTR_FENCED' })
  await test.rejects(fleet.delete('s', FENCE), { code: 'WTR_FENCED' })
  test.strictSame(
    hosts.map(host => host.requested('s')),
    [2, 2, 2],
  )
})

t.test('a stopped fleet sends no commands', async test => {
  const { fleet } = rig(test)
  fleet.stop()
  await test.rejects(fleet.create(SERVICE, 1, FENCE), { code: 'WTR_SCHEDULER_STOPPED' })
})

t.test('a deletion also reaches a host that the leader has never seen', async test => {
  const clock = new WarpClock()
  const hosts = [new MemoryHost('a'), new MemoryHost('b')] as const
  for (const host of hosts) await host.create(SERVICE, 1, FENCE)
  await hosts[1].cutOff()
  const fleet = new FleetScheduler({ clock, limits: LIMITS })
  test.teardown(() => fleet.stop())
  fleet.setHosts(hosts)
  await using view = new SchedulerView(fleet)
  clock.advance(1_000)
  await fleet.delete('s', FENCE)
  hosts[1].restore()
  clock.advance(1_000)
  await view.until('the host has listed', () => view.listings > 1)
  test.notOk(hosts[1].has('s'))
})

t.test('a missed deletion is repeated if it fails when the host returns', async test => {
  const { fleet, view, clock, hosts } = rig(test)
  const [a] = hosts
  await fleet.create(SERVICE, 3, FENCE)
  await view.untilHealthy('s', 3)
  await a.cutOff()
  clock.advance(LIMITS.lostAfterMs + LIMITS.givenUpAfterMs)
  await view.until('it is given up', () => view.inState('s', 'healthy').some(it => it.hostContact === 'given-up'))
  await fleet.delete('s', FENCE)
  const [refused, repeated] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const remove = a.delete.bind(a)
  a.delete = () => {
    a.delete = (...args) => remove(...args).then(repeated.resolve)
    setImmediate(refused.resolve)
    return Promise.reject(new Error('The disk is full.'))
  }
  a.restore()
  clock.advance(1_000)
  await refused.promise
  test.ok(a.has('s'))
  clock.advance(1_000)
  await repeated.promise
  test.notOk(a.has('s'))
})

import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { silentLogger } from '@waiter/base'
import { createNodeAuth } from '@waiter/protocol'
import { EventHub, FleetScheduler, type SchedulerEvent } from '@waiter/schedulers'
import { within } from '@waiter/testkit'
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import { FakeScheduler } from '../../../leader/test/support/fake-scheduler.ts'
import { auth, SECRET } from '../../../protocol/test/support/rpc-world.ts'
import { RemoteHost } from '../../src/remote/remote-host.ts'
import { openControl } from '../support/host-world.ts'

const SERVICE = createExampleDefinition('s', 'true')
const FENCE = { term: 4 }

function openHost(test: Test, addresses: readonly string[], term = FENCE.term): RemoteHost {
  const host = new RemoteHost({ hostId: 'a', term, auth, addresses })
  test.teardown(() => host.close())
  return host
}

async function firstEvent(host: RemoteHost): Promise<SchedulerEvent | undefined> {
  const abort = new AbortController()
  try {
    for await (const event of host.watch(abort.signal)) return event
  } finally {
    abort.abort()
  }
  return undefined
}

t.test('finds the process that runs the scheduler, and finds it again after a failover', async test => {
  const controls = [await openControl('a'), await openControl('a'), await openControl('a')] as const
  test.teardown(() => controls.map(control => control.close()))
  const fleet = new FleetScheduler({ firstWordMsMax: 60_000 })
  test.teardown(() => fleet.stop())
  const host = openHost(
    test,
    controls.map(control => control.address),
  )
  const scheduler = new FakeScheduler(Date.now)
  controls[1].kept = scheduler
  fleet.setHosts([host])
  await using view = new SchedulerView(fleet)
  await view.until('the host is found', () => fleet.describeHosts().every(one => one.contact === 'up'))
  await fleet.create(SERVICE, 1, FENCE)
  await view.until('it is known', () => view.services.has('s'))
  // It dies; another one of the host takes the scheduler over.
  controls[1].close()
  controls[2].kept = scheduler
  await view.until('listed again', () => view.listings >= 2)
  await fleet.scale('s', 2, FENCE)
  test.equal(view.services.get('s')?.requested, 2)
})

t.test('a deposed leader is rejected before it receives any event', async test => {
  const control = await openControl('a')
  test.teardown(() => control.close())
  const scheduler = new FakeScheduler(Date.now)
  control.kept = scheduler
  test.match(await firstEvent(openHost(test, [control.address], 7)), { kind: 'listing' })
  await test.rejects(firstEvent(openHost(test, [control.address], 6)), { code: 'WTR_FENCED' })
  test.equal(scheduler.machine.term, 7)
})

t.test('a deposed leader receives no more events once its successor watches', async test => {
  const control = await openControl('a')
  test.teardown(() => control.close())
  const scheduler = new FakeScheduler(Date.now)
  control.kept = scheduler
  await scheduler.create(SERVICE, 1, FENCE)
  const abort = new AbortController()
  test.teardown(() => abort.abort())
  const [deposed, leading] = [openHost(test, [control.address], 6), openHost(test, [control.address], 7)]
  const heardBefore = deposed.watch(abort.signal)[Symbol.asyncIterator]()
  const heard = leading.watch(abort.signal)[Symbol.asyncIterator]()
  const nextHeard = async (): Promise<string> => {
    const { value } = await heard.next()
    return value?.kind === 'instance' ? value.instance.instanceId : nextHeard()
  }
  await heardBefore.next()
  const { value: listing } = await heard.next()
  const before = listing?.kind === 'listing' ? listing.services[0]?.instances[0]?.instanceId : undefined
  await scheduler.scale('s', 2, { term: 7 })
  await test.rejects(heardBefore.next(), { code: 'WTR_HOST_UNREACHABLE' }, 'its watch ends before the start')
  const started = await nextHeard()
  test.notOk(leading.isUnheard({ serviceId: 's', instanceId: before ?? '' }), 'the former leader may know of it')
  test.ok(leading.isUnheard({ serviceId: 's', instanceId: started }))
  test.notOk(openHost(test, []).isUnheard({ serviceId: 's', instanceId: started }), 'without a listing nobody can say')
})

t.test('usage reports are batched and rate-limited per service', async test => {
  const control = await openControl('a')
  test.teardown(() => control.close())
  const calls: string[] = []
  const [first, told] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const scheduler = Object.assign(new FakeScheduler(Date.now), {
    noteUse: (id: string) => {
      calls.push(id)
      if (id === 't') first.resolve()
      if (id === 'last') told.resolve()
    },
  })
  control.kept = scheduler
  const host = openHost(test, [control.address])
  const abort = new AbortController()
  test.teardown(() => abort.abort())
  const events = host.watch(abort.signal)[Symbol.asyncIterator]()
  await events.next()
  for (let review = 0; review < 100; review++) for (const id of ['r', 's', 't']) host.noteUse(id)
  await within(first.promise, 'the host to hear')
  for (const id of ['r', 's', 'last']) host.noteUse(id)
  await within(told.promise, 'the host to hear again')
  test.strictSame(calls, ['r', 's', 't', 'last'])
})

t.test('a failed usage report is sent again', async test => {
  const control = await openControl('a')
  test.teardown(() => control.close())
  const told = Promise.withResolvers<string>()
  control.kept = Object.assign(new FakeScheduler(Date.now), { noteUse: (id: string) => told.resolve(id) })
  const failed = Promise.withResolvers<void>()
  const log = { ...silentLogger, debug: () => failed.resolve() }
  const host = new RemoteHost({ hostId: 'a', term: FENCE.term, auth, addresses: [control.address], log })
  test.teardown(() => host.close())
  host.noteUse('s')
  await within(failed.promise, 'the first attempt to fail')
  const abort = new AbortController()
  test.teardown(() => abort.abort())
  await host.watch(abort.signal)[Symbol.asyncIterator]().next()
  host.noteUse('s')
  test.equal(await within(told.promise, 'the second one'), 's')
})

t.test('a host is not mistaken for another one that has its former address', async test => {
  const control = await openControl('b')
  test.teardown(() => control.close())
  control.kept = new FakeScheduler(Date.now)
  await test.rejects(firstEvent(openHost(test, [control.address])), { code: 'WTR_NOT_HOST_KEEPER' })
})

t.test('rejects callers without the cluster secret', async test => {
  const control = await openControl('a')
  test.teardown(() => control.close())
  const scheduler = new FakeScheduler(Date.now)
  control.kept = scheduler
  const stranger = createNodeAuth({ secrets: [`not ${SECRET}`], nodeId: 'stranger' })
  const host = new RemoteHost({ hostId: 'a', term: 9, auth: stranger, addresses: [control.address] })
  test.teardown(() => host.close())
  await test.rejects(firstEvent(host), { code: /^WTR_(NODE_REFUSED|HOST_UNREACHABLE)$/ })
  test.equal(scheduler.machine.term, 0)
})

t.test('fails over to another process if one accepts connections but never responds', async test => {
  const sockets = new Set<Socket>()
  const mute = createServer(socket => {
    sockets.add(socket)
    socket.on('error', () => undefined)
  }).listen(0, '127.0.0.1')
  await once(mute, 'listening')
  test.teardown(() => {
    for (const socket of sockets) socket.destroy()
    mute.close()
  })
  const { port } = mute.address() as { port: number }
  const host = openHost(test, [`127.0.0.1:${port}`])
  await within(test.rejects(firstEvent(host), { code: 'WTR_HOST_UNREACHABLE' }), 'a silent host is noticed', {
    timeoutMs: 10_000,
  })
})

t.test('lowers the requested count on a host', async test => {
  const control = await openControl('a')
  test.teardown(() => control.close())
  const scheduler = new FakeScheduler(Date.now)
  scheduler.startFailure = {}
  await scheduler.create(SERVICE, 3, FENCE)
  control.kept = scheduler
  const host = openHost(test, [control.address])
  const abort = new AbortController()
  test.teardown(() => abort.abort())
  await host.watch(abort.signal)[Symbol.asyncIterator]().next()
  test.equal(await host.lower('s', 1, FENCE), true)
  test.equal(scheduler.services.get('s')?.requested, 1)
})

t.test('asks a host for standby and usage', async test => {
  const control = await openControl('a')
  test.teardown(() => control.close())
  const scheduler = new FakeScheduler(Date.now)
  await scheduler.create(SERVICE, 1, FENCE)
  const usage = [{ serviceId: 's', measuredMs: 10_000, cpuMs: 30, cpuWaitMs: 7, memMbMs: 5e12, peakMemMb: 64 }]
  control.kept = Object.assign(scheduler, { takeUsage: async () => usage })
  const host = openHost(test, [control.address])
  const abort = new AbortController()
  test.teardown(() => abort.abort())
  await host.watch(abort.signal)[Symbol.asyncIterator]().next()
  test.strictSame(await host.takeUsage(), usage)
  const instance = scheduler.running('s')[0]!
  const note = { sinceMs: 1, lastRequestMs: 2, wakes: 0.5, sleptSeconds: 4 }
  test.equal(await host.setStandby(instance, note, FENCE), true)
  test.strictSame(scheduler.running('s')[0]?.standby?.note, note)
  await host.setStandby(instance, null, FENCE)
  test.equal(scheduler.running('s')[0]?.standby, undefined)
})

t.test('a command fails immediately if no process runs the scheduler', async test => {
  const host = openHost(test, [])
  await test.rejects(host.scale('s', 1, FENCE), { code: 'WTR_HOST_UNREACHABLE' })
  await test.rejects(firstEvent(host), { code: 'WTR_HOST_UNREACHABLE' })
})

t.test('a leader that reads slowly gets a listing instead of everything it missed', async test => {
  const control = await openControl('a')
  test.teardown(() => control.close())
  const services = [{ definition: SERVICE, requested: 1, instances: [] }]
  const hub = new EventHub(() => services)
  control.kept = Object.assign(new FakeScheduler(Date.now), { watch: (signal: AbortSignal) => hub.watch(signal) })
  const host = openHost(test, [control.address])
  const abort = new AbortController()
  test.teardown(() => abort.abort())
  const events = host.watch(abort.signal)[Symbol.asyncIterator]()
  test.equal((await events.next()).value?.kind, 'listing')
  for (let count = 1; count <= 40_000; count++)
    hub.publish({ kind: 'service', definition: SERVICE, requested: count, startTrouble: null })
  const seen = new Set<string>()
  while (!seen.has('listing')) seen.add((await events.next()).value?.kind ?? 'end')
  test.notOk(seen.has('end'))
})

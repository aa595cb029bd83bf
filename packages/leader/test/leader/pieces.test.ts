import { silentLogger } from '@waiter/base'
import { RemoteHost } from '@waiter/cluster'
import { type AssignmentChange, type InstancesChange, onlyControl } from '@waiter/protocol'
import { RouterAgent } from '@waiter/router'
import type { Fence, SchedulerEvent } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import { createRecorder } from '@waiter/testkit'
import { MemoryScheduler } from '@waiter/testkit/memory-scheduler'
import t from 'tap'
import { openControl } from '../../../cluster/test/support/host-world.ts'
import type { Assignment, AttachResponse } from '../../../protocol/src/generated/waiter/v1/coordinator.ts'
import type { ServiceLeases } from '../../../protocol/src/link/leader-link.ts'
import { fillPiece, PIECE_SIZE } from '../../../protocol/src/rpc/pieces.ts'
import { auth, clients, FakeHost, startLeader } from '../../../protocol/test/support/rpc-world.ts'
import { joinAssignments, joinInstances } from '../../../router/src/agent/join-pieces.ts'
import { Subscriber } from '../../src/services/subscriber.ts'
import { RouterSession, type SessionSource } from '../../src/state/router-session.ts'
import { service } from '../support/leader-world.ts'

/** Together three pieces and a bit. */
const COUNT = 50
const ENV = { BIG: 'x'.repeat((3.2 * PIECE_SIZE) / COUNT / 2) }
const services: readonly ServiceDefinition[] = Array.from({ length: COUNT }, (_, index) =>
  service(`large-${index}`, { env: ENV }),
)
const idsOf = (list: readonly { readonly id: string }[]): string[] => list.map(({ id }) => id).sort()
const ALL = idsOf(services)

t.test('a message part ends at the size limit, and has at least one item', async t => {
  const fill = (sizeMax: number): string[] => [
    ...fillPiece(
      ['one', 'two', 'three'],
      word => word.toUpperCase(),
      word => word.length,
      sizeMax,
    ),
  ]
  t.strictSame(
    [1, 3, 4, 6, 7, 100].map(sizeMax => fill(sizeMax).length),
    [1, 1, 2, 2, 3, 3],
  )
  t.strictSame(fill(4), ['ONE', 'TWO'])
})

t.test('the later part wins if two parts list the same service', async t => {
  const leases = (id: string, waitingElsewhere: number): ServiceLeases =>
    ({ definition: { id }, waitingElsewhere }) as unknown as ServiceLeases
  const earlier = { isFull: false, upserts: [leases('a', 1), leases('b', 1), leases('c', 1)], removals: ['d', 'e'] }
  const later = { isFull: true, upserts: [leases('a', 2), leases('d', 2)], removals: ['b'] }
  t.strictSame(joinAssignments(undefined, earlier), earlier)
  t.strictSame(joinAssignments(earlier, later), {
    isFull: true,
    upserts: [leases('c', 1), leases('a', 2), leases('d', 2)],
    removals: ['e', 'b'],
  })
  const row = (serviceId: string, count: number) => ({ serviceId, definition: undefined, instances: Array(count) })
  const change = { isFull: true, services: [row('a', 2)] }
  t.strictSame(joinInstances({ isFull: false, services: [row('a', 1), row('b', 1)] }, change), {
    isFull: true,
    services: [row('b', 1), row('a', 2)],
  })
})

/** What a session sends to a router that has to hear of all services. */
function assign(): Assignment[] {
  const sent: Assignment[] = []
  const tasks: (() => void)[] = []
  const leasesFor = (id: string): ReturnType<SessionSource['leasesFor']> => {
    const definition = services.find(one => one.id === id)!
    const summary = { successions: [], sourceTokens: [] } as unknown as ServiceLeases['summary']
    return { leases: { definition, leases: [], summary }, version: 1, subscriber: new Subscriber('r1', 0) }
  }
  const session = new RouterSession({
    routerId: 'r1',
    nodeId: 'n',
    worker: 1,
    httpUrl: 'http://r1',
    peerAddress: '',
    gossipAddress: '',
    term: 1,
    source: { leasesFor, peersOf: () => [{ routerId: 'r2', address: 'a:2', gossipAddress: '' }], awaitedRouterIds: [] },
    stream: {
      write: ({ message }: AttachResponse) => message?.$case === 'assignment' && sent.push(message.value) > 0,
      onDrain: () => undefined,
      end: () => undefined,
    },
    turns: { soon: task => tasks.push(task), schedule: () => () => undefined },
  })
  for (const { id } of services) session.markDirty(id)
  session.allow()
  for (let task = tasks.shift(); task !== undefined; task = tasks.shift()) task()
  return sent
}

t.test('a large assignment is split into parts, and the last one carries its metadata', async t => {
  const sent = assign()
  t.strictSame(
    sent.map(({ moreFollows, full, peers }) => [moreFollows, full, peers.length]),
    [...Array(3).fill([true, false, 0]), [false, true, 1]],
  )
  t.strictSame(sent.flatMap(({ upserts }) => upserts.map(({ serviceId }) => serviceId)).sort(), ALL)
})

t.test('a joining router applies its whole assignment atomically, whatever its size', async t => {
  const { leader, scheduler, server, stop } = await startLeader({ term: 1 })
  t.teardown(stop)
  for (const definition of services) leader.need(definition, [])
  const host = new FakeHost()
  const place = { locator: onlyControl(server.address), routerId: 'r1', nodeId: 'n1', worker: 1, httpUrl: 'http://r1' }
  const agent = new RouterAgent({ ...place, clients, host, listingSize: PIECE_SIZE, log: silentLogger })
  t.teardown(() => agent.close())
  const assigned: AssignmentChange = await host.changes.waitFor(({ isFull }) => isFull)
  t.equal(host.changes.items.length, 1, 'nothing was applied before')
  t.strictSame(idsOf(assigned.upserts.map(({ definition }) => definition)), ALL)
  t.equal(assigned.upserts[0]?.definition.core.env?.BIG, ENV.BIG)

  t.strictSame(idsOf((await agent.viewServices()).services.map(({ definition }) => definition)), ALL)
  t.equal((await agent.viewServices(ALL[0])).services.length, 1)

  t.ok(ALL.every(id => scheduler.running(id).length > 0))
  const changes = createRecorder<InstancesChange>()
  const ending = new AbortController()
  const following = (async () => {
    for await (const change of agent.watchInstances(ending.signal)) changes.push(change)
  })()
  const { isFull, services: listed } = await changes.waitFor(() => true)
  t.equal(isFull, true)
  t.strictSame(listed.map(({ serviceId }) => serviceId).sort(), ALL)
  ending.abort()
  await following
})

t.test('a leader receives all instances of another host, whatever their number', async t => {
  const control = await openControl('a')
  t.teardown(() => control.close())
  const fence: Fence = { term: 1 }
  const scheduler = new MemoryScheduler()
  for (const definition of services) await scheduler.create(definition, 1, fence)
  control.kept = scheduler
  const host = new RemoteHost({ hostId: 'a', term: 1, auth, addresses: [control.address] })
  t.teardown(() => host.close())
  const ending = new AbortController()
  let first: SchedulerEvent | undefined
  for await (const event of host.watch(ending.signal)) {
    first = event
    break
  }
  ending.abort()
  t.equal(first?.kind, 'listing')
  t.strictSame(first?.kind === 'listing' && idsOf(first.services.map(({ definition }) => definition)), ALL)
})

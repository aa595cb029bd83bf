import { storeUnavailable } from '@waiter/store'
import t, { type Test } from 'tap'
import type { AttachResponse } from '../../../protocol/src/generated/waiter/v1/coordinator.ts'
import { PendingDeaths } from '../../src/routers/pending-deaths.ts'
import { LeaderWorld, service } from '../support/leader-world.ts'
import type { ModelRouter } from '../support/model-router.ts'

t.test('a death is confirmed when every survivor has acknowledged it', async t => {
  const burials = new PendingDeaths()
  t.strictSame(burials.begin('d', ['a', 'b']), [])
  t.strictSame(burials.unacknowledgedBy('a'), ['d'])
  t.equal(burials.acknowledge('d', 'a'), false)
  t.strictSame(burials.unacknowledgedBy('a'), [])
  t.equal(burials.acknowledge('d', 'b'), true)
  t.equal(burials.acknowledge('d', 'b'), false, 'once')
  t.strictSame(burials.begin('e', []), ['e'], 'nobody is left to hear of it')
})

t.test('a survivor that dies need not acknowledge other deaths', async t => {
  const burials = new PendingDeaths()
  burials.begin('d', ['a'])
  t.strictSame(burials.begin('a', []), ['d', 'a'])
})

t.test('a death is pending until its last acknowledgement', async t => {
  const burials = new PendingDeaths()
  burials.begin('d', ['a', 'b'])
  t.equal(burials.isPending('d'), true)
  burials.acknowledge('d', 'a')
  t.equal(burials.isPending('d'), true)
  burials.acknowledge('d', 'b')
  t.equal(burials.isPending('d'), false)
  burials.begin('e', ['f'])
  burials.begin('f', [])
  t.equal(burials.isPending('e'), false, 'the only one who had to hear of it is dead')
})

/** What a router is told, until it acknowledges: the dead. */
const deadIn = (messages: readonly AttachResponse[]): readonly string[] =>
  messages.flatMap(({ message }) => (message?.$case === 'assignment' ? message.value.deadRouterIds : []))

t.test('slots of a dead router are leased anew only when the others have acknowledged its death', async t => {
  const world = new LeaderWorld()
  await world.start({ settleMs: 0 })
  t.teardown(() => world.stop())
  const definition = service('single', { 'max-instances': 1 })
  const [first, second] = [world.router('r1'), world.router('r2')]
  first.request(definition)
  await world.pass(3_000)
  const [instance] = world.scheduler.running(definition.id)
  const instanceId = instance?.instanceId ?? ''
  t.equal(first.slots(definition.id, instanceId), 1)

  first.crash()
  second.request(definition)
  // Time passes for the leader, but what it says to the second router does not arrive.
  await world.clock.advance(20_000)
  while (second.outbox.length > 0) second.send()
  await world.clock.advance(5_000)
  t.strictSame(deadIn(second.inbox), ['r1'], 'it is told')
  t.equal(world.view(definition.id)?.instances.length, 1)
  const offered = (): number =>
    second.inbox
      .flatMap(({ message }) => (message?.$case === 'assignment' ? message.value.upserts : []))
      .flatMap(({ instances }) => instances).length
  t.equal(offered(), 0, 'nothing is leased before it says that it knows')
  await world.pass(2_000)
  t.equal(second.slots(definition.id, instanceId), 1)
})

t.test(
  'a router declared dead can reattach once all have acknowledged that, and gets no slots that others hold',
  async t => {
    const world = new LeaderWorld()
    await world.start({ settleMs: 0 })
    t.teardown(() => world.stop())
    const definition = service('single', { 'max-instances': 1 })
    const [first, second] = [world.router('r1'), world.router('r2')]
    first.request(definition)
    await world.pass(3_000)
    const instanceId = world.scheduler.running(definition.id)[0]?.instanceId ?? ''
    second.request(definition)
    second.exchangeAll()
    // It is cut off for long, and comes back while its death is on its way to the second router.
    first.disconnect()
    await world.clock.advance(20_000)
    t.strictSame(deadIn(second.inbox), ['r1'])
    t.throws(() => first.attach(), { code: 'WTR_ROUTER_GIVEN_UP', retryable: true })
    await world.pass(2_000)
    t.equal(second.slots(definition.id, instanceId), 1, 'it knows, and has the slot')
    first.attach()
    await world.quiesce()
    t.equal(first.slots(definition.id, instanceId), 0)
    t.equal(second.slots(definition.id, instanceId), 1)
  },
)

t.test('a router with a pending death is not declared dead again when a borrower reports it', async t => {
  const { world, lost, heir } = await worldWithHeir(t)
  await world.clock.advance(20_000)
  t.strictSame(deadIn(heir.inbox), ['r1'])
  t.throws(() => lost.attach(), { code: 'WTR_ROUTER_GIVEN_UP' }, 'the other one has not heard of it')
  const related = world.router('r3', ['r1'])
  await world.clock.advance(20_000)
  t.strictSame(deadIn(heir.inbox), ['r1'], 'once')
  heir.exchangeAll()
  related.exchangeAll()
  await world.clock.settle()
  t.equal(lost.tryAttach(), true)
})

t.test('a new leader assigns no slots before it has read the router registry', async t => {
  const world = new LeaderWorld()
  await world.start({ settleMs: 0 })
  t.teardown(() => world.stop())
  const definition = service('single', { 'max-instances': 1 })
  const first = world.router('r1')
  first.request(definition)
  await world.pass(3_000)
  const instanceId = world.scheduler.running(definition.id)[0]?.instanceId ?? ''
  world.leader.stop()
  const { list } = world.store
  world.store.list = () => {
    world.store.list = list
    throw new Error('the store has no leader yet')
  }
  const started = world.start({ settleMs: 0 })
  await world.clock.advance(1_000)
  await started
  const second = world.router('r2')
  second.request(definition)
  await world.pass(3_000)
  t.equal(first.inUse(definition.id, instanceId), 1)
  t.equal(second.slots(definition.id, instanceId), 0, 'the first one, which has not attached yet, works with it')
})

/** The first router had the only slot, was given up though it lives, and the second one has it by now. */
async function worldWithHeir(t: Test) {
  const world = new LeaderWorld()
  await world.start({ settleMs: 0 })
  t.teardown(() => world.stop())
  const definition = service('single', { 'max-instances': 1 })
  const [lost, heir] = [world.router('r1'), world.router('r2')]
  lost.request(definition)
  await world.pass(3_000)
  const instanceId = world.scheduler.running(definition.id)[0]?.instanceId ?? ''
  lost.finish(definition.id, instanceId)
  lost.disconnect()
  heir.request(definition)
  return { world, definition, lost, heir, instanceId }
}

t.test('a later leader distrusts a router declared dead, even before the new holder of its slots attaches', async t => {
  const { world, definition, lost, heir, instanceId } = await worldWithHeir(t)
  await world.pass(30_000)
  t.equal(heir.slots(definition.id, instanceId), 1)
  t.equal(lost.slots(definition.id, instanceId), 1, 'as far as it knows')
  world.leader.stop()
  heir.disconnect()
  await world.start({ settleMs: 0 })
  lost.attachTo(world.leader)
  await world.quiesce()
  t.equal(lost.slots(definition.id, instanceId), 0, 'it is told at once')
  heir.attachTo(world.leader)
  await world.pass(2_000)
  t.equal(heir.slots(definition.id, instanceId), 1)
  t.equal(lost.slots(definition.id, instanceId), 0)
})

t.test('a router keeps its slots, and may reconnect, until its death is stored', async t => {
  const { world, definition, lost, heir, instanceId } = await worldWithHeir(t)
  const { compareAndSet } = world.store
  world.store.compareAndSet = () => Promise.reject(storeUnavailable('nobody leads'))
  await world.pass(30_000)
  t.equal(heir.slots(definition.id, instanceId), 0)
  lost.attach()
  world.store.compareAndSet = compareAndSet
  await world.pass(2_000)
  t.equal(lost.slots(definition.id, instanceId) + heir.slots(definition.id, instanceId), 1)
  t.ok(lost.session, 'it takes part again')
})

t.test('a router gets no assignment before it is registered in the store', async t => {
  const world = new LeaderWorld()
  await world.start({ settleMs: 0 })
  t.teardown(() => world.stop())
  const { compareAndSet } = world.store
  world.store.compareAndSet = () => Promise.reject(storeUnavailable('nobody leads'))
  const router = world.router('r1')
  router.request(service('single', { 'max-instances': 1 }))
  await world.clock.advance(5_000)
  t.strictSame(
    router.inbox.map(({ message }) => message?.$case),
    ['welcome'],
  )
  world.store.compareAndSet = compareAndSet
  await world.clock.advance(1_000)
  t.strictSame(
    router.inbox.map(({ message }) => message?.$case),
    ['welcome', 'assignment'],
  )
})

t.test('a reconnecting router gets all live routers, attached or not, and treats the others as dead', async t => {
  const world = new LeaderWorld()
  await world.start({ settleMs: 0 })
  t.teardown(() => world.stop())
  const routers = ['r1', 'r2', 'r3', 'r4'].map(id => world.router(id))
  await world.quiesce()
  const [first, second, third] = routers
  third?.disconnect()
  await world.pass(30_000)
  second?.disconnect()
  first?.disconnect()
  first?.attach()
  await world.clock.settle()
  const assignment = first?.inbox.find(({ message }) => message?.$case === 'assignment')?.message
  t.match(assignment, { value: { full: true, namesAllRouters: true, awaitedRouterIds: ['r2'] } }, 'r3 was given up')
})

t.test('a deposed leader rejects routers', async t => {
  const world = new LeaderWorld()
  await world.start()
  t.teardown(() => world.stop())
  world.leader.stop()
  t.throws(() => world.router('r1'), { code: 'WTR_NOT_LEADER' })
})

t.test('a router is declared dead immediately when its host reports its exit', async t => {
  const { world, definition, lost, heir, instanceId } = await worldWithHeir(t)
  lost.attach()
  await world.quiesce()
  const { session } = lost
  lost.isAlive = false
  world.leader.routerEnded('r1')
  t.equal(session?.isClosed, true, 'what is still on its way from it counts no more')
  lost.session = undefined
  await world.pass(1_000)
  t.equal(heir.slots(definition.id, instanceId), 1, 'without waiting for it')
  world.leader.routerEnded('r1')
  world.leader.routerEnded('unknown')
  await world.pass(1_000)
  t.equal(heir.slots(definition.id, instanceId), 1)
})

t.test('an unregistered router is announced to its peers only after it has acknowledged an assignment', async t => {
  const { world, definition, lost, heir, instanceId } = await worldWithHeir(t)
  const peersIn = ({ inbox }: ModelRouter): readonly string[] =>
    inbox
      .flatMap(({ message }) => (message?.$case === 'assignment' ? message.value.peers : []))
      .map(peer => peer.routerId)
  await world.pass(30_000)
  t.equal(heir.slots(definition.id, instanceId), 1)
  lost.attach()
  await world.clock.settle()
  t.equal(lost.slots(definition.id, instanceId), 1, 'it would lend what is not its own')
  const routersNamedTo = ({ inbox }: typeof heir) =>
    inbox.flatMap(({ message }) =>
      message?.$case === 'assignment'
        ? [{ peers: message.value.peers, awaitedRouterIds: message.value.awaitedRouterIds }]
        : [],
    )
  t.strictSame(peersIn(heir), [])
  t.match(
    lost.inbox.map(({ message }) => message),
    [{ $case: 'welcome' }, { $case: 'assignment', value: { full: true, namesAllRouters: true } }],
  )
  t.strictSame(routersNamedTo(lost), [{ peers: [], awaitedRouterIds: [] }], 'who is not named is dead to it')
  heir.disconnect()
  heir.attach()
  await world.clock.settle()
  t.match(
    heir.inbox.map(({ message }) => message),
    [{ $case: 'welcome' }, { $case: 'assignment', value: { full: true } }],
  )
  t.strictSame(routersNamedTo(heir), [{ peers: [], awaitedRouterIds: ['r1'] }], 'it lives, and is not to be asked')
  lost.exchangeAll()
  t.equal(lost.slots(definition.id, instanceId), 0)
  await world.clock.settle()
  t.strictSame(peersIn(heir), ['r1'])
  t.strictSame(peersIn(lost), ['r2'])
})

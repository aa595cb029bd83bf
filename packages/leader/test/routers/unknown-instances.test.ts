import { createPrng } from '@waiter/base'
import { FleetScheduler } from '@waiter/schedulers'
import type { ServiceDescription } from '@waiter/services'
import { listSeeds } from '@waiter/testkit/simulation'
import t, { type Test } from 'tap'
import { MemoryHost } from '../../../schedulers/test/support/memory-host.ts'
import { LeaderWorld, service } from '../support/leader-world.ts'
import type { ModelRouter } from '../support/model-router.ts'

/** Two hosts and three routers. The service's first instance runs on `east`, whose leader then hangs. */
async function openWorld(t: Test, keys: ServiceDescription) {
  const world = new LeaderWorld()
  const hosts = [new MemoryHost('east'), new MemoryHost('west')] as const
  let fleet: FleetScheduler | undefined
  world.openScheduler = () => {
    fleet?.stop()
    fleet = new FleetScheduler({ clock: world.clock })
    fleet.setHosts(hosts)
    return fleet
  }
  await world.start()
  t.teardown(async () => {
    fleet?.stop()
    await world.stop()
  })
  const shop = service('shop', keys)
  const routers = [world.router('r1'), world.router('r2'), world.router('r3')] as const
  routers[0].request(shop)
  await world.pass(3_000)
  const [east, west] = hosts
  const instanceId = east.machine.running(shop.id)[0]?.instanceId ?? ''
  routers[0].finish(shop.id, instanceId)
  await world.quiesce()
  return {
    world,
    east,
    west,
    shop,
    routers,
    instanceId,
    slots: (id = instanceId) => routers.reduce((sum, router) => sum + router.slots(shop.id, id), 0),
    elect: async (attaching: readonly ModelRouter[] = routers, waitMs = 1_000) => {
      world.leader.stop()
      for (const router of routers) router.disconnect()
      await east.cutOff()
      const started = world.start()
      await world.clock.advance(waitMs)
      await started
      for (const router of attaching) router.attachTo(world.leader)
      await world.quiesce()
    },
  }
}

t.test('routers keep an instance whose host has not answered the new leader', async t => {
  const { world, west, shop, slots, elect } = await openWorld(t, { 'concurrency-level': 6 })
  await elect()
  t.equal(slots(), 6)
  await world.pass(8_000)
  t.strictSame([slots(), west.requested(shop.id)], [6, 0], 'an idle one is not replaced yet')
  await world.pass(3_000)
  t.equal(west.requested(shop.id), 1, 'but when its host is declared dead')
})

t.test('a replacement starts at once, and the kept instance serves whenever that is too small', async t => {
  const { world, west, shop, routers, slots, elect } = await openWorld(t, { 'max-instances': 1 })
  await elect()
  routers[0].request(shop)
  routers[0].request(shop)
  await world.pass(2_000)
  t.strictSame([west.requested(shop.id), slots()], [1, 1])
})

t.test(
  'when the host returns, the replacement that still starts is stopped, and not the instance that serves',
  async t => {
    const { world, east, west, shop, routers, instanceId, slots, elect } = await openWorld(t, { 'max-instances': 1 })
    west.machine.program = { startsAs: () => 'starting' }
    const kept = routers[0].services.get(shop.id)!
    kept.assigned = kept.assigned!.map(one => ({ ...one, startedAtMs: one.startedAtMs - 1 }))
    await elect()
    routers[0].request(shop)
    await world.pass(6_000)
    routers[0].finish(shop.id, instanceId)
    t.equal(west.requested(shop.id), 1)
    east.restore()
    await world.pass(3_000)
    t.strictSame([slots(), west.requested(shop.id)], [1, 0])
  },
)

t.test('the other routers keep an instance whose only slot was at a router that has crashed', async t => {
  const { world, shop, routers, instanceId, elect } = await openWorld(t, { 'concurrency-level': 1, 'max-instances': 1 })
  const holder = routers.find(router => router.slots(shop.id, instanceId) === 1)!
  const others = routers.filter(router => router !== holder)
  await elect(others)
  world.leader.routerEnded(holder.id)
  await world.pass(500)
  t.equal(others[0]!.slots(shop.id, instanceId) + others[1]!.slots(shop.id, instanceId), 1)
})

t.test('routers forget the instance of a single slot when the service has grown', async t => {
  const { world, shop, routers, instanceId } = await openWorld(t, { 'concurrency-level': 1 })
  const listKnown = () => routers.flatMap(router => router.services.get(shop.id)?.sole?.instanceId ?? [])
  t.strictSame(listKnown(), [instanceId, instanceId])
  for (const _ of [1, 2, 3]) routers[0].request(shop)
  await world.pass(5_000)
  t.strictSame(listKnown(), [])
})

t.test('the kept instance is dropped when it fails', async t => {
  const { world, shop, routers, instanceId, slots, elect } = await openWorld(t, { 'single-instance': true })
  await elect()
  routers[0].failing.add(instanceId)
  routers[0].request(shop)
  await world.pass(1_000)
  t.equal(slots(), 0)
})

for (const hasEnded of [false, true])
  t.test(`the host's answer counts, which says that the instance ${hasEnded ? 'has ended' : 'runs'}`, async t => {
    const { world, east, shop, slots, elect } = await openWorld(t, {})
    await elect()
    if (hasEnded) east.machine.services.delete(shop.id)
    east.restore()
    await world.pass(1_000)
    t.equal(slots(), hasEnded ? 0 : 1)
    t.equal(world.view(shop.id)?.instances.length, hasEnded ? undefined : 1)
  })

t.test('a single instance goes on serving, and no second one starts, even if it fails', async t => {
  const { world, west, shop, routers, instanceId, elect } = await openWorld(t, { 'single-instance': true })
  await elect()
  routers[0].request(shop)
  await world.pass(30_000)
  t.equal(routers[0].inUse(shop.id, instanceId), 1)
  routers[0].failing.add(instanceId)
  routers[0].request(shop)
  await world.pass(30_000)
  t.equal(west.requested(shop.id), 0)
})

t.test('a router that attaches late does not bring back a service that a user has killed', async t => {
  const { world, shop, routers, slots, elect } = await openWorld(t, { 'concurrency-level': 6 })
  const late = routers.findLast(router => router.services.get(shop.id)?.leases.size === 1)!
  await elect(routers.filter(router => router !== late))
  const deleted = world.leader.delete(shop.id)
  await world.pass(6_000)
  t.equal(await deleted, true)
  late.attachTo(world.leader)
  await world.quiesce()
  t.strictSame([slots(), world.view(shop.id)], [0, undefined])
})

t.test('a router that returns just before its host is not told that the instance is unreachable', async t => {
  const { world, east, shop, routers, elect } = await openWorld(t, {})
  // Only the absent router knows of the instance.
  for (const router of routers) router.services.get(shop.id)!.sole = undefined
  await elect(routers.slice(1))
  await world.pass(14_000)
  routers[0].attachTo(world.leader)
  await world.pass(300)
  east.restore()
  await world.pass(3_000)
  t.strictSame(
    routers.flatMap(({ unreachable }) => unreachable),
    [],
  )
})

t.test('a router that was declared dead is not believed', async t => {
  const { world, routers, slots, elect } = await openWorld(t, {})
  routers[0].disconnect()
  await world.pass(11_000)
  await elect([routers[0]])
  t.equal(slots(), 1, 'only its heir has the slot')
  t.strictSame(world.leader.serviceIds, [])
})

t.test('in any order of attachments and messages, the instance keeps exactly its slots', async t => {
  const LEVEL = 4
  for (const seed of listSeeds(t.name, process.env.TEST_LONG ? 200 : 20)) {
    const prng = createPrng(seed)
    const keys = { 'concurrency-level': LEVEL, 'single-instance': true }
    const { world, east, west, shop, routers, instanceId, slots, elect } = await openWorld(t, keys)
    await elect([])
    let most = 0
    for (let step = 0; step < 120; step++) {
      const router = routers[prng.below(routers.length)]!
      const dice = prng.below(20)
      if (dice < 2) router.attachTo(world.leader)
      else if (dice < 5) router.request(shop)
      else if (dice < 7) router.finish(shop.id, instanceId)
      else if (dice < 12) router.receive()
      else if (dice < 17) router.send()
      else if (dice === 17 && step > 100) east.restore()
      else await world.clock.advance(prng.below(50))
      const claims = routers.map(one => Math.max(one.slots(shop.id, instanceId), one.inUse(shop.id, instanceId)))
      most = Math.max(most, claims[0]! + claims[1]! + claims[2]!)
    }
    for (const router of routers) if (router.session === undefined) router.attachTo(world.leader)
    for (let round = 0; round < 40; round++) {
      for (const router of routers) router.finish(shop.id, instanceId)
      await world.quiesce()
    }
    t.strictSame([most, slots(), west.requested(shop.id)], [LEVEL, LEVEL, 0], `seed ${seed}`)
  }
})

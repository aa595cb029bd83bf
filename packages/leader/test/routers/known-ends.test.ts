import t, { type Test } from 'tap'
import { LeaderWorld, SETTINGS, service } from '../support/leader-world.ts'

const SINGLE = service('single', { 'max-instances': 1 })

/** Three routers, of which the first has the only slot, and the second wants it. */
async function openWorld(t: Test) {
  const world = new LeaderWorld()
  await world.start({ settleMs: 0 })
  t.teardown(() => world.stop())
  const [holder, heir, third] = [world.router('r1'), world.router('r2'), world.router('r3')]
  holder.request(SINGLE)
  await world.pass(3_000)
  const instanceId = world.scheduler.running(SINGLE.id)[0]?.instanceId ?? ''
  t.equal(holder.inUse(SINGLE.id, instanceId), 1)
  const isInherited = async (ms: number): Promise<boolean> => {
    await world.pass(ms, 50)
    return heir.slots(SINGLE.id, instanceId) === 1
  }
  heir.request(SINGLE)
  return { world, holder, heir, third, isInherited }
}

for (const witness of ['world', 'third'] as const) {
  const who = witness === 'world' ? 'a control node' : 'another router'

  t.test(`the slots of a crashed router are free as soon as ${who} sees that its process has ended`, async t => {
    const parts = await openWorld(t)
    parts.holder.crash()
    parts[witness].seesEnded.add('r1')
    t.ok(await parts.isInherited(100))
  })

  t.test(`a new leader does not wait for a router if ${who} sees that its process has ended`, async t => {
    const parts = await openWorld(t)
    const { world, holder, heir, third, isInherited } = parts
    world.leader.stop()
    holder.crash()
    parts[witness].seesEnded.add('r1')
    await world.start({ settleMs: 0 })
    for (const router of [heir, third]) router.attachTo(world.leader)
    t.ok(await isInherited(100))
  })
}

t.test('a router that is only cut off keeps its slots, until its process ends', async t => {
  const { world, holder, isInherited } = await openWorld(t)
  holder.disconnect()
  t.notOk(await isInherited(5_000))
  world.seesEnded.add('r1')
  t.ok(await isInherited(1_100))
})

const SECOND_LOSSES = [
  { second: 'uses no slot of the first', lenderIds: [], atMs: 8_000, freeAtMs: 10_000 },
  { second: 'hangs when the first is declared dead', lenderIds: [], atMs: 11_000, freeAtMs: 11_000 },
  { second: 'uses a slot of the first', lenderIds: ['r1'], atMs: 8_000, freeAtMs: 18_000 },
]
for (const { second, lenderIds, atMs, freeAtMs } of SECOND_LOSSES)
  t.test(`P10 a lost router's slots are free after ${freeAtMs} ms if a second lost one ${second}`, async t => {
    const { world, holder, third, isInherited } = await openWorld(t)
    third.lenderIds = lenderIds
    holder.crash()
    const hangsAtMs = 0.8 * SETTINGS.routerDeadAfterMs
    await world.pass(hangsAtMs)
    world.routers.splice(world.routers.indexOf(third), 1)
    if (atMs > hangsAtMs) t.notOk(await isInherited(atMs - hangsAtMs))
    third.disconnect()
    if (freeAtMs > atMs) t.notOk(await isInherited(freeAtMs - atMs - 100))
    t.ok(await isInherited(200))
  })

t.test('P10 the slots of an ended router wait for a silent one, which may have borrowed them', async t => {
  const { world, holder, third, isInherited } = await openWorld(t)
  third.disconnect()
  await world.pass(2_000)
  holder.crash()
  world.seesEnded.add('r1')
  t.notOk(await isInherited(7_900))
  t.ok(await isInherited(200))
})

t.test('L17 the slots of a new instance go to the routers that are attached', async t => {
  const world = new LeaderWorld()
  await world.start({ settleMs: 0 })
  t.teardown(() => world.stop())
  const wide = service('wide', { 'concurrency-level': 4, 'max-instances': 1 })
  const [silent, living] = [world.router('r1'), world.router('r2')]
  world.scheduler.isHealthyAtOnce = false
  for (let count = 0; count < 9; count++) silent.request(wide)
  living.request(wide)
  await world.pass(1_000)
  silent.disconnect()
  const instanceId = world.scheduler.running(wide.id)[0]?.instanceId ?? ''
  world.scheduler.setState(instanceId, 'healthy')
  await world.quiesce()
  t.equal(living.slots(wide.id, instanceId), 4)
})

t.test('each slot of a draining router moves as soon as its request has ended', async t => {
  const world = new LeaderWorld()
  await world.start({ settleMs: 0 })
  t.teardown(() => world.stop())
  const wide = service('wide', { 'concurrency-level': 3, 'max-instances': 1 })
  const [stopping, staying] = [world.router('r1'), world.router('r2')]
  for (let count = 0; count < 3; count++) stopping.request(wide)
  await world.pass(3_000)
  const instanceId = world.scheduler.running(wide.id)[0]?.instanceId ?? ''
  world.leader.setDraining(stopping.session!, true)
  for (const slots of [0, 1, 2, 3]) {
    await world.quiesce()
    t.equal(staying.slots(wide.id, instanceId), slots)
    stopping.finish(wide.id, instanceId)
  }
})

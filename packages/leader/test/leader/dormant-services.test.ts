import t, { type Test } from 'tap'
import { LeaderWorld, service } from '../support/leader-world.ts'

/** More than a new leader adopts in one turn. */
const DORMANT = Array.from({ length: 300 }, (_, index) => service(`dormant-${index}`, { 'min-instances': 0 }))
const LAST = DORMANT.at(-1)!
const AWAKE = service('awake')

/** A router attaches to a new leader, and reads one message at a time. */
async function attach(t: Test) {
  const w = new LeaderWorld()
  for (const definition of DORMANT) w.scheduler.add(definition, 0)
  w.scheduler.add(AWAKE, 1)
  await w.start()
  t.teardown(() => w.stop())
  const router = w.router('r1')
  router.isSlow = true
  router.attach()
  const next = async () => {
    await w.clock.settle()
    const assignment = router.inbox.findLast(({ message }) => message.$case === 'assignment').message.value
    while (router.inbox.length > 0) router.receive()
    return { ...assignment, ids: assignment.upserts.map(({ serviceId }) => serviceId) }
  }
  return { w, router, next }
}

t.test('a router gets its slots before most dormant services, and all of those in the end', async t => {
  const { w, router, next } = await attach(t)
  const { full, ids, deferredServiceIds } = await next()
  t.ok(full && ids.includes(AWAKE.id))
  t.ok(deferredServiceIds.length > 200)
  t.strictSame([...ids, ...deferredServiceIds].sort(), w.leader.serviceIds.sort())
  await w.quiesce()
  t.equal(router.services.size, DORMANT.length + 1)
})

t.test('a request for a deferred service does not wait for the others', async t => {
  const { router, next } = await attach(t)
  await next()
  router.request(LAST)
  for (let round = 0; round < 3; round++) {
    while (router.outbox.length > 0) router.send()
    await next()
  }
  t.equal(router.waiting, 0)
  t.ok(router.services.size < 200)
})

t.test('a deferred service that is deleted is removed at once', async t => {
  const { w, next } = await attach(t)
  const deleted = w.leader.delete(LAST.id)
  const assignments = [await next(), await next()]
  t.ok(await deleted)
  t.strictSame(
    assignments.flatMap(({ removals }) => removals),
    [LAST.id],
  )
})

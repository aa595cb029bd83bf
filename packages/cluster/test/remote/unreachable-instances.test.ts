import type { InstanceRecord } from '@waiter/schedulers'
import t, { type Test } from 'tap'
import { LeaderWorld, service } from '../../../leader/test/support/leader-world.ts'

/** A service with so many instances of two slots. One request runs on the first, whose host will be lost. */
async function serving(test: Test, count: number) {
  const w = new LeaderWorld()
  await w.start()
  test.teardown(() => w.stop())
  const definition = service('s', { 'min-instances': count, 'concurrency-level': 2 })
  const router = w.router('a')
  router.request(definition)
  await w.quiesce()
  const record = w.scheduler.running(definition.id).find(({ instanceId }) => router.inUse(definition.id, instanceId))
  if (record === undefined) throw new Error('the request does not run')
  w.scheduler.isHealthyAtOnce = false
  const report = async (changes: Partial<InstanceRecord>): Promise<void> => {
    w.scheduler.machine.report({ ...record, ...changes })
    await w.pass(1_000)
  }
  const away = record.instanceId
  return { w, router, definition, away, report, slots: () => router.slots(definition.id, away) }
}

t.test('an instance on a lost host gets requests only while the reachable ones have too few slots', async test => {
  const { w, router, definition, report, slots } = await serving(test, 2)
  await report({ hostContact: 'lost' })
  test.equal(slots(), 0)
  router.request(definition)
  router.request(definition)
  await w.pass(2_000)
  test.equal(slots(), 2)
  await report({ hostContact: 'given-up' })
  test.equal(slots(), 0, 'but not on a host that was given up')
  await report({})
  test.equal(slots(), 2, 'until the host is back')
})

t.test('requests on a host that is declared dead get a few seconds, then all routers abort them', async test => {
  const { w, router, away, report } = await serving(test, 2)
  const borrower = w.router('b')
  await report({ hostContact: 'given-up' })
  test.strictSame(router.unreachable, [])
  await w.pass(20_000)
  test.strictSame([router.unreachable, borrower.unreachable], [[away], [away]])
  router.disconnect()
  router.attach()
  await w.pass(1_000)
  test.strictSame(router.unreachable, [away, away], 'a router that attaches again may have missed the news')
})

t.test('the only instance keeps serving on a host that is declared dead, until it stops responding', async test => {
  const { w, router, definition, away, report, slots } = await serving(test, 1)
  await report({ hostContact: 'given-up' })
  await w.pass(60_000)
  test.strictSame([slots(), router.unreachable], [2, []])
  router.unansweredMs.set(away, 0)
  router.request(definition)
  await w.pass(4_000)
  test.equal(slots(), 2)
  await w.pass(3_000)
  test.strictSame([slots(), router.unreachable], [0, [away]])
})

t.test('on a platform, the health checks decide whether an instance of a lost node is unreachable', async test => {
  const { w, router, definition, away, report, slots } = await serving(test, 1)
  const lost = { hostContact: 'lost', isStillChecked: true } as const
  router.failing.add(away)
  router.request(definition)
  await report(lost)
  await w.pass(60_000)
  test.strictSame([slots(), router.unreachable], [2, []])
  await report({ ...lost, state: 'unhealthy', healthCheckStatus: 503 })
  test.strictSame(router.unreachable, [])
  await report({ ...lost, state: 'unhealthy', healthCheckStatus: null })
  test.strictSame(router.unreachable, [away])
})

t.test('requests on an instance that has ended are ended only if its host was lost', async test => {
  for (const contact of [{}, { hostContact: 'lost' }] as const) {
    const { router, away, report } = await serving(test, 1)
    await report({ ...contact, state: 'killed', endedAtMs: 1 })
    test.strictSame(router.unreachable, 'hostContact' in contact ? [away] : [])
  }
})

t.test('a new leader aborts requests on unknown instances once it declares a host dead', async test => {
  const { w, router, definition, away } = await serving(test, 1)
  router.disconnect()
  await w.stop()
  w.scheduler.machine.services.delete(definition.id)
  await w.start()
  router.attachTo(w.leader)
  await w.pass(10_000)
  test.strictSame(router.unreachable, [])
  Object.assign(w.scheduler, { hasGivenUpHost: () => true })
  await w.pass(2_000)
  test.strictSame(router.unreachable, [away])
})

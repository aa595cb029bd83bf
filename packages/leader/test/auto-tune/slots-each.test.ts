import { ServiceLearner } from '@waiter/scaling'
import t from 'tap'
import { BottleneckWorld, Clients } from '../support/bottleneck-world.ts'
import { service } from '../support/leader-world.ts'
import { begin, NEW_TOKEN } from '../support/scaling-world.ts'

const NONE = Number.POSITIVE_INFINITY

t.test('each instance gets the least of its part of all slots, the slots of one, and concurrency-level', async t => {
  const orders = { slots: NONE, slotsEach: NONE }
  t.capture(ServiceLearner.prototype, 'observe')
  for (const name of ['slots', 'slotsEach'] as const)
    t.intercept(ServiceLearner.prototype, name, { get: () => orders[name] })
  const w = await begin(t, {}, NEW_TOKEN, new BottleneckWorld())
  const app = service('app', { 'auto-tune': true, 'concurrency-level': 10, 'min-instances': 3, 'max-instances': 3 })
  w.clients = new Clients(w.front, app, 50)
  const slotsAfter = async (changes: Partial<typeof orders>) => {
    Object.assign(orders, changes)
    await w.load(1_000)
    const slots = [...w.front.services.get(app.id)!.leases.values()].sort((a, b) => b - a)
    return [slots, w.front.routeOrders.get(app.id)?.hasFewerSlots === true]
  }
  t.strictSame(await slotsAfter({}), [[10, 10, 10], false])
  t.strictSame(await slotsAfter({ slotsEach: 4 }), [[4, 4, 4], true])
  t.strictSame(await slotsAfter({ slots: 8 }), [[3, 3, 2], true])
  t.strictSame(await slotsAfter({ slots: NONE, slotsEach: 20 }), [[10, 10, 10], false])
  t.strictSame(await slotsAfter({ slots: 12, slotsEach: 4 }), [[4, 4, 4], true])

  w.scheduler.setState(w.scheduler.running(app.id)[0]!.instanceId, 'unhealthy')
  t.strictSame(await slotsAfter({}), [[4, 4], true], 'the others do not get the slots of an instance that drops out')
})

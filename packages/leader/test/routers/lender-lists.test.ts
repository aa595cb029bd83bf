import { SlotLedger } from '@waiter/slots'
import t from 'tap'
import { LenderLists } from '../../src/services/lender-lists.ts'
import { Subscribers } from '../../src/services/subscribers.ts'

function world(routers: number, slots: number): { ledger: SlotLedger; subscribers: Subscribers; lists: LenderLists } {
  const ledger = new SlotLedger()
  const subscribers = new Subscribers()
  for (let index = 0; index < routers; index++) {
    const routerId = `r${String(index).padStart(2, '0')}`
    ledger.routerJoined(routerId)
    ledger.setDemand(routerId, index < slots ? 1 : 0)
    subscribers.note(routerId, 0)
  }
  ledger.setInstances([{ instanceId: 'a', host: 'h', port: 1, slots, startedAtMs: 1 }])
  for (const { routerId, version } of ledger.rebalance(0)) ledger.ack(routerId, version, new Map())
  return { ledger, subscribers, lists: new LenderLists(ledger, subscribers) }
}

t.test('L10 with few slot holders, all routers are notified of each one immediately', async t => {
  const { ledger, lists } = world(3, 2)
  t.equal(lists.dueMs, 0)
  t.strictSame(lists.observe(1_000), ['r00', 'r01', 'r02'])
  t.strictSame([lists.of('r00'), lists.of('r01'), lists.of('r02')], [['r01'], ['r00'], ['r00', 'r01']])
  t.equal(lists.dueMs, Number.POSITIVE_INFINITY)
  t.strictSame(lists.observe(1_001), [])
  ledger.routerDead('r01')
  t.strictSame(lists.observe(1_002), ['r00', 'r02'])
  t.strictSame(lists.of('stranger'), [])
})

t.test(
  'P12 with many slot holders, lists are updated once a second, and new subscribers get theirs immediately',
  async t => {
    const { ledger, subscribers, lists } = world(20, 20)
    t.equal(lists.observe(1_000).length, 20)
    const [first] = lists.of('r00')
    ledger.routerDead(first!)
    ledger.routerJoined('r99')
    subscribers.note('r99', 0)
    t.equal(lists.dueMs, 2_000)
    t.strictSame(lists.observe(1_500), ['r99'])
    t.equal(lists.of('r99').length, 8)
    for (const routerId of lists.of('r00').slice(1, 6)) ledger.routerDead(routerId)
    t.strictSame(lists.observe(1_999), [], 'not yet')
    t.ok(lists.observe(2_000).includes('r00'))
    t.equal(lists.of('r00').includes(first!), false)
    subscribers.remove('r00')
    t.strictSame(lists.of('r00'), [])
  },
)

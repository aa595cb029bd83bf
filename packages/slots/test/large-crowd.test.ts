import { createPrng } from '@waiter/base'
import { LARGE_CROWD, SlotLedger, SMALL_LACK_TURNS } from '@waiter/slots'
import t from 'tap'
import { distribute, followDemand } from '../src/ledger/distribute.ts'

const sum = values => [...values].reduce((a, b) => a + b, 0)
const instancesOf = (length, slots = 1) => Array.from({ length }, (_, at) => ({ instanceId: `i${at}`, slots }))
const routersOf = length => Array.from({ length }, (_, at) => `r${String(at).padStart(2, '0')}`)

/** Each router has one request and two slots. */
function crowd(size) {
  const ledger = new SlotLedger()
  const routers = routersOf(size)
  for (const id of routers) {
    ledger.routerJoined(id)
    ledger.setDemand(id, 1)
  }
  /** @returns the routers that got an assignment */
  const settle = turn => {
    const told = []
    for (let sent = ledger.rebalance(turn); sent.length > 0; sent = ledger.rebalance(turn))
      for (const { routerId, version } of sent) {
        ledger.ack(routerId, version, new Map())
        told.push(routerId)
      }
    return told
  }
  ledger.setInstances(instancesOf(2 * size))
  settle(0)
  return { ledger, routers, settle, slotsOf: id => sum(ledger.assignmentOf(id).instances.map(({ slots }) => slots)) }
}

t.test('D9 with many routers, only a small shortfall waits longer', async t => {
  for (const [size, demand, expectedTurn] of [
    [8, 4, 1],
    [LARGE_CROWD, 4, 4],
    [LARGE_CROWD + 1, 4, SMALL_LACK_TURNS],
    [LARGE_CROWD + 1, 5, 4],
  ]) {
    const { ledger, settle, slotsOf } = crowd(size)
    ledger.setDemand('r00', demand)
    let turn = 0
    while (slotsOf('r00') < demand && turn < 100) settle(++turn)
    t.equal(turn, expectedTurn, `${size} routers, ${demand} requests`)
  }
})

t.test('D9 a check is repeated later if its turn had no review', async t => {
  const { ledger, settle, slotsOf } = crowd(40)
  ledger.setDemand('r00', 4)
  settle(SMALL_LACK_TURNS + 1)
  t.ok(slotsOf('r00') >= 4)
})

t.test('D9 removing one instance changes only its holder, but removing many redistributes all slots', async t => {
  const { ledger, settle, slotsOf } = crowd(40)
  ledger.setDemand('r00', 9)
  ledger.setInstances(instancesOf(79))
  t.equal(settle(0).length, 1)
  t.ok(ledger.isReleased('i79'))
  ledger.setInstances(instancesOf(60))
  settle(0)
  t.ok(slotsOf('r00') >= 9)
})

t.test('D1 with many routers, every slot is assigned exactly once after any change', async t => {
  const wrong = []
  for (let seed = 1; seed <= 20; seed++) {
    const random = createPrng(seed)
    const { ledger, routers, settle } = crowd(40)
    let instances = instancesOf(80)
    for (let turn = 1; turn <= 40; turn++) {
      for (let change = random.below(3); change > 0; change--) {
        instances = [...instances, { instanceId: `n${turn}.${change}`, slots: 1 }].filter(() => random.below(50) > 0)
        ledger.setInstances(instances)
      }
      for (const id of routers) if (random.below(4) === 0) ledger.setDemand(id, random.below(5))
      if (random.below(10) === 0) ledger.routerDraining(routers[random.below(40)])
      settle(turn)
      const idsOf = list => String(list.map(({ instanceId }) => instanceId).sort())
      if (idsOf(routers.flatMap(id => ledger.assignmentOf(id).instances)) !== idsOf(instances)) wrong.push([seed, turn])
    }
  }
  t.strictSame(wrong, [])
})

t.test('D5 following demand gives the same shares as a full distribution', async t => {
  const wrong = []
  for (let seed = 1; seed <= 300; seed++) {
    const random = createPrng(seed)
    const instances = instancesOf(1 + random.below(10), 1 + random.below(4))
    const ids = routersOf(1 + random.below(12))
    const demanding = shares =>
      ids.map(routerId => ({
        routerId,
        lastingDemand: random.below(6),
        target: shares.get(routerId) ?? new Map(),
        targetTotal: sum(shares.get(routerId)?.values() ?? []),
        isStarved: false,
        inUse: new Map(),
      }))
    const routers = demanding(distribute({ instances, routers: demanding(new Map()), turn: 0 }))
    const render = all => JSON.stringify([...all].map(shares => [...shares].sort()))
    if (render(followDemand(routers, 1)) !== render(distribute({ instances, routers, turn: 1 }).values()))
      wrong.push(seed)
  }
  t.strictSame(wrong, [])
})

t.test('L16 the first slot goes to the router that needs it, even before its report', async t => {
  for (const asking of routersOf(3)) {
    const ledger = new SlotLedger()
    for (const id of routersOf(3)) ledger.routerJoined(id)
    ledger.expectDemand(asking)
    ledger.setInstances(instancesOf(1))
    ledger.rebalance(1)
    t.strictSame(ledger.holderIds, [asking])
  }
})

import { createPrng } from '@waiter/base'
import { SlotLedger } from '@waiter/slots'
import t from 'tap'

t.test('L15 when the ledger needs no turns, turns move no slot', async t => {
  let rests = 0
  const moved = []
  for (let seed = 1; seed <= 200; seed++) {
    const random = createPrng(seed)
    const ledger = new SlotLedger()
    const routers = Array.from({ length: 2 + random.below(10) }, (_, at) => `r${at}`)
    for (const id of routers) ledger.routerJoined(id)
    let turn = 0
    const takeTurn = () => {
      let sent = 0
      for (let all = ledger.rebalance(++turn); all.length > 0; all = ledger.rebalance(turn))
        for (const { routerId, version } of all) {
          ledger.ack(routerId, version, new Map())
          sent += 1
        }
      return sent
    }
    for (let step = 0; step < 6; step++) {
      const length = 1 + random.below(12)
      if (step % 2 === 0) ledger.setInstances(Array.from({ length }, (_, at) => ({ instanceId: `i${at}`, slots: 2 })))
      for (const id of routers) if (random.below(2) === 0) ledger.setDemand(id, random.below(6))
      for (let left = 30; left > 0 && ledger.needsTurns; left--) takeTurn()
      if (ledger.needsTurns) continue
      rests += 1
      if (Array.from({ length: 25 }, takeTurn).some(sent => sent > 0)) moved.push(seed)
    }
  }
  t.strictSame(moved, [])
  t.ok(rests > 600, `it came to rest ${rests} times`)
})

import { createPrng, type Prng } from '@waiter/base'
import { ExpectedRouters, type LedgerInstance, type Shares, SlotLedger } from '@waiter/slots'
import * as fc from 'fast-check'
import t from 'tap'
import type { RouterAssignment } from '../src/ledger/ledger-types.ts'
import { routerStates } from './router-states.ts'

/** A router of the model: works from the last assignment it got, and uses slots at random. */
class ModelRouter {
  shares = new Map<string, number>()
  inUse = new Map<string, number>()
  version = 0
  readonly inbox: RouterAssignment[] = []
  /** Acknowledgements under way to the leader, in order. */
  readonly outbox: { version: number; inUse: Map<string, number> }[] = []

  receive(): void {
    const assignment = this.inbox.shift()
    if (assignment === undefined) return
    this.shares = new Map(assignment.instances.map(instance => [instance.instanceId, instance.slots]))
    this.version = assignment.version
    this.acknowledge()
  }

  acknowledge(): void {
    this.outbox.push({ version: this.version, inUse: new Map(this.inUse) })
  }

  start(prng: Prng): void {
    const open = [...this.shares].filter(([id, slots]) => (this.inUse.get(id) ?? 0) < slots)
    const chosen = open[prng.below(open.length || 1)]
    if (chosen !== undefined) this.inUse.set(chosen[0], (this.inUse.get(chosen[0]) ?? 0) + 1)
  }

  finish(prng: Prng): void {
    const used = [...this.inUse.keys()]
    const id = used[prng.below(used.length || 1)]
    if (id === undefined) return
    const left = this.inUse.get(id)! - 1
    if (left === 0) this.inUse.delete(id)
    else this.inUse.set(id, left)
    if (left >= (this.shares.get(id) ?? 0)) this.acknowledge()
  }
}

class Cluster {
  readonly prng: Prng
  expected = new ExpectedRouters()
  ledger = new SlotLedger(this.expected)
  /** Routers that are to take part no more. */
  readonly leaving = new Set<string>()
  left = 0
  readonly routers = new Map<string, ModelRouter>()
  readonly unheard = new Set<string>()
  /** Routers that go on serving without a connection to this leader. */
  readonly silent = new Set<string>()
  readonly instances = new Map<string, LedgerInstance>()
  readonly everSlots = new Map<string, number>()
  lastRouter = 0
  lastInstance = 0
  turn = 0
  sent = 0
  releases = 0
  adopted = 0

  constructor(seed: number) {
    this.prng = createPrng(seed)
  }

  any<K, V>(map: ReadonlyMap<K, V>): [K, V] | undefined {
    return [...map][this.prng.below(map.size || 1)]
  }

  step(): void {
    const { prng, ledger, routers } = this
    const [id, router] = this.any(routers) ?? []
    const choice = prng.below(45)
    if (id !== undefined && this.silent.has(id)) for (const box of [router!.inbox, router!.outbox]) box.length = 0
    if (choice < 8) router?.receive()
    else if (choice < 14 && id !== undefined) this.deliverAck(id, router!)
    else if (choice < 20) router?.start(prng)
    else if (choice < 25) router?.finish(prng)
    else if (choice < 29 && id !== undefined) ledger.setDemand(id, prng.below(4) === 0 ? 0 : prng.below(12))
    else if (choice < 34) this.rebalance(prng.below(3) === 0)
    else if (choice === 34) this.join()
    else if (choice === 35 && id !== undefined && prng.below(3) === 0) this.die(id)
    else if (choice < 38) this.changeInstances()
    else if (choice === 38 && prng.below(6) === 0) this.changeLeader()
    else if (choice === 39) this.reattach()
    else if (choice === 40 && id !== undefined) this.leave(id)
    else if (choice === 41 && id !== undefined) this.follow(id)
    else if (choice === 42 && prng.below(2) === 0) this.adopt()
    else if (choice === 43 && id !== undefined && prng.below(2) === 0) this.cutOff(id)
    else if (choice === 44) this.tune()
  }

  cutOff(id: string): void {
    if (this.unheard.has(id)) this.ledger.routerJoined(id)
    this.silent.add(id)
    this.ledger.routerSilent(id)
  }

  isAbsent(id: string): boolean {
    return this.unheard.has(id) || this.silent.has(id)
  }

  /** `auto-tune` chooses another number of slots, or a user raises the level. */
  tune(): void {
    const [instanceId, instance] = this.any(this.instances) ?? []
    if (instanceId === undefined || instance === undefined) return
    const level = this.everSlots.get(instanceId)! + (this.prng.below(4) === 0 ? 1 : 0)
    this.everSlots.set(instanceId, level)
    this.instances.set(instanceId, { ...instance, level, slots: 1 + this.prng.below(level) })
    this.ledger.setInstances([...this.instances.values()])
  }

  leave(id: string): void {
    if (this.isAbsent(id)) return
    this.leaving.add(id)
    this.ledger.routerLeaving(id)
  }

  /** It is asked for the service (again). */
  follow(id: string): void {
    if (this.isAbsent(id)) return
    this.leaving.delete(id)
    if (this.ledger.has(id)) this.ledger.routerStays(id)
    else this.ledger.routerJoined(id)
  }

  /**
   * A lender dies while a borrower, which may take part or not, runs a request on its slot. The borrower counts it as its
   * own and says so before the lender counts as dead (P10), with whatever version it works from.
   */
  adopt(): void {
    const lenders = [...this.routers].filter(([id, { inUse }]) => !this.isAbsent(id) && inUse.size > 0)
    const [lenderId, lender] = lenders[this.prng.below(lenders.length || 1)] ?? []
    const heirs = [...this.routers].filter(([id]) => id !== lenderId && !this.isAbsent(id))
    const [heirId, heir] = heirs[this.prng.below(heirs.length || 1)] ?? []
    if (lender === undefined || lenderId === undefined || heir === undefined || heirId === undefined) return
    const [instanceId, count] = this.any(lender.inUse)!
    // Until the lender is buried both count it.
    while (heir.outbox.length > 0) this.deliverAck(heirId, heir)
    heir.inUse.set(instanceId, (heir.inUse.get(instanceId) ?? 0) + count)
    heir.acknowledge()
    while (heir.outbox.length > 0) this.deliverAck(heirId, heir)
    this.adopted++
    this.die(lenderId)
  }

  deliverAck(id: string, router: ModelRouter): void {
    const ack = router.outbox.shift()
    if (ack === undefined || this.isAbsent(id)) return
    // The session knows which version a router works from; a router that was sent none works from nothing.
    if (ack.version === 0 || !this.ledger.has(id)) this.ledger.noteUse(id, ack.inUse)
    else this.ledger.ack(id, ack.version, ack.inUse)
  }

  rebalance(isTurnOver: boolean): void {
    if (isTurnOver) this.turn++
    for (const assignment of this.ledger.rebalance(this.turn)) {
      this.sent++
      if (!this.isAbsent(assignment.routerId)) this.routers.get(assignment.routerId)!.inbox.push(assignment)
    }
    for (const id of this.ledger.takeUnsubscribed()) {
      this.left++
      const router = this.routers.get(id)!
      if (router.shares.size > 0) throw new Error(`${id} has left, and has slots`)
      if (router.inbox.length > 0) throw new Error(`${id} has left, and is about to be told of slots`)
      router.version = 0
    }
  }

  join(): void {
    if (this.routers.size >= 5) return
    const id = `r${++this.lastRouter}`
    this.routers.set(id, new ModelRouter())
    this.ledger.routerJoined(id)
  }

  die(id: string): void {
    this.routers.delete(id)
    this.silent.delete(id)
    this.unheard.delete(id)
    this.leaving.delete(id)
    this.ledger.routerDead(id)
    this.expected.settle(id)
  }

  changeInstances(): void {
    const doomed = this.any(this.instances)?.[0]
    if (doomed !== undefined && this.prng.below(2) === 0) this.instances.delete(doomed)
    else if (this.instances.size < 5) {
      const instanceId = `i${++this.lastInstance}`
      const slots = 1 + this.prng.below(4)
      this.instances.set(instanceId, { instanceId, host: 'h', port: 1, slots, startedAtMs: this.lastInstance })
      this.everSlots.set(instanceId, slots)
    }
    this.ledger.setInstances([...this.instances.values()])
  }

  /** All streams break; a new leader knows who lives, and nothing of what they believe. */
  changeLeader(): void {
    this.expected = new ExpectedRouters()
    this.ledger = new SlotLedger(this.expected)
    this.leaving.clear()
    this.silent.clear()
    for (const [id, router] of this.routers) {
      router.inbox.length = 0
      router.outbox.length = 0
      this.expected.expect(id)
      this.unheard.add(id)
    }
    this.ledger.setInstances([...this.instances.values()])
  }

  reattach(): void {
    const id = [...this.unheard, ...this.silent][0] ?? this.any(this.routers)?.[0]
    if (id === undefined) return
    const router = this.routers.get(id)!
    router.inbox.length = 0
    router.outbox.length = 0
    router.version = 0
    this.unheard.delete(id)
    this.silent.delete(id)
    this.leaving.delete(id)
    this.ledger.routerJoined(id, { slotsByInstance: new Map(router.shares), inUseByInstance: new Map(router.inUse) })
    this.expected.settle(id)
  }

  check(): void {
    for (const [instanceId, slots] of this.everSlots) {
      let believed = 0
      let reachable = 0
      for (const { shares, inUse, inbox } of this.routers.values()) {
        believed += Math.max(shares.get(instanceId) ?? 0, inUse.get(instanceId) ?? 0)
        reachable += (shares.get(instanceId) ?? 0) + (inUse.get(instanceId) ?? 0)
        for (const message of inbox) reachable += message.instances.some(i => i.instanceId === instanceId) ? 1 : 0
      }
      if (believed > slots) throw new Error(`${instanceId} has ${slots} slots, and ${believed} are believed in`)
      if (!this.ledger.isReleased(instanceId)) continue
      this.releases++
      if (reachable > 0) throw new Error(`${instanceId} is released, and ${reachable} can still reach it`)
    }
  }

  /** Delivers everything until nothing moves any more. */
  settle(finishRequests: boolean): void {
    while (this.unheard.size + this.silent.size > 0) this.reattach()
    // Somebody takes part, so that everything can be leased.
    for (const id of this.routers.keys()) if (!this.leaving.has(id)) this.follow(id)
    if (this.leaving.size === this.routers.size) for (const id of this.routers.keys()) this.follow(id)
    this.deliverAll(finishRequests)
  }

  deliverAll(finishRequests: boolean): void {
    for (let round = 0; round < 100; round++) {
      this.rebalance(false)
      for (const [id, router] of this.routers) {
        while (finishRequests && router.inUse.size > 0) router.finish(this.prng)
        while (router.inbox.length > 0) router.receive()
        while (router.outbox.length > 0) this.deliverAck(id, router)
      }
      this.check()
    }
  }
}

t.test(
  'L1 L2 L4 L12 L13 no interleaving of delays, joins, leaves, deaths and new leaders over-subscribes or kills too early',
  async t => {
    let sent = 0
    let releases = 0
    let adopted = 0
    let left = 0
    await fc.assert(
      fc.property(fc.integer(), seed => {
        const cluster = new Cluster(seed)
        for (let step = 0; step < 400; step++) {
          cluster.step()
          cluster.check()
        }
        sent += cluster.sent
        releases += cluster.releases
        adopted += cluster.adopted
        left += cluster.left
      }),
      { seed: 22, numRuns: 250 },
    )
    t.ok(sent > 5000, `${sent} assignments were sent`)
    t.ok(releases > 10_000, `${releases} times an instance was seen released`)
    t.ok(adopted > 100, `${adopted} times a request outlived its lender`)
    t.ok(left > 200, `${left} times a router took part no more`)
  },
)

t.test(
  'L3 L4 when everything is delivered and done, all slots are leased and all removed instances released',
  async t => {
    await t.resolves(
      fc.assert(
        fc.property(fc.integer(), seed => {
          const cluster = new Cluster(seed)
          cluster.join()
          for (let step = 0; step < 200; step++) cluster.step()
          if (cluster.routers.size === 0) cluster.join()
          cluster.settle(true)
          for (const instanceId of cluster.everSlots.keys()) {
            const isAlive = cluster.instances.has(instanceId)
            const slots = cluster.instances.get(instanceId)?.slots
            const held = [...cluster.routers.values()].reduce(
              (sum, { shares }) => sum + (shares.get(instanceId) ?? 0),
              0,
            )
            if (held !== (isAlive ? slots : 0)) throw new Error(`${instanceId}: ${held} of ${slots} slots are leased`)
            if (cluster.ledger.isReleased(instanceId) === isAlive)
              throw new Error(`${instanceId} released: ${!isAlive}?`)
          }
        }),
        { seed: 23, numRuns: 150 },
      ),
    )
  },
)

t.test('L5 L17 while routers are absent, the others keep their slots, and get all slots of a new instance', async t => {
  let absences = 0
  await fc.assert(
    fc.property(fc.integer(), seed => {
      const cluster = new Cluster(seed)
      for (let step = 0; step < 200; step++) cluster.step()
      for (let count = 0; count < 2; count++) cluster.join()
      cluster.settle(true)
      const [absent, ...others] = [...cluster.routers.keys()].filter(id => !cluster.leaving.has(id))
      if (absent === undefined || others.length === 0) return
      absences++
      const sumOf = (instanceId: string): number =>
        [...cluster.routers].reduce(
          (sum, [id, { shares }]) => sum + (id === absent ? 0 : (shares.get(instanceId) ?? 0)),
          0,
        )
      const before = [...cluster.instances.keys()].map(instanceId => ({ instanceId, slots: sumOf(instanceId) }))
      if (seed % 2 === 0) {
        cluster.changeLeader()
        cluster.unheard.delete(absent)
        while (cluster.unheard.size > 0) cluster.reattach()
        cluster.unheard.add(absent)
      }
      cluster.cutOff(absent)
      cluster.ledger.setDemand(absent, 50)
      const fresh = { instanceId: 'new', host: 'h', port: 1, slots: 3, startedAtMs: 0, isFresh: true }
      cluster.ledger.setInstances([...cluster.instances.values(), fresh])
      cluster.deliverAll(true)
      for (const { instanceId, slots } of [...before, fresh])
        if (sumOf(instanceId) < slots) throw new Error(`${instanceId}: ${sumOf(instanceId)} of ${slots} slots are left`)
    }),
    { seed: 26, numRuns: 100 },
  )
  t.ok(absences > 50, `${absences} absences were checked`)
})

t.test('L3 sends no assignments while demand is constant', async t => {
  await t.resolves(
    fc.assert(
      fc.property(fc.integer(), seed => {
        const cluster = new Cluster(seed)
        for (let step = 0; step < 200; step++) cluster.step()
        cluster.settle(true)
        const sent = cluster.ledger.rebalance(cluster.turn)
        const shares: Shares[] = [...cluster.routers.values()].map(router => router.shares)
        if (sent.length > 0) throw new Error(`${sent.length} more assignments for ${shares.length} routers`)
      }),
      { seed: 24, numRuns: 100 },
    ),
  )
})

t.test('D5 a skipped rebalance would have moved no slots', async t => {
  let quiet = 0
  await fc.assert(
    fc.property(fc.integer(), seed => {
      const cluster = new Cluster(seed)
      for (let step = 0; step < 200; step++) cluster.step()
      cluster.settle(true)
      const TURNS = 60
      for (let turn = 0; turn < TURNS; turn++) {
        cluster.rebalance(true)
        cluster.settle(true)
      }
      const id = [...cluster.routers.keys()].find(routerId => !cluster.leaving.has(routerId))
      const isStarving = routerStates(cluster.ledger).some(
        ({ demand, held }) => demand > 0 && !Object.keys(held).length,
      )
      if (id === undefined || isStarving) return
      quiet++
      // Who was about to leave and stays has everything looked at anew.
      cluster.ledger.routerLeaving(id)
      cluster.ledger.routerStays(id)
      const sent = cluster.ledger.rebalance(cluster.turn)
      if (sent.length > 0) throw new Error(`${sent.length} assignments changed`)
    }),
    { seed: 25, numRuns: 60 },
  )
  t.ok(quiet > 30, `${quiet} clusters came to rest`)
})

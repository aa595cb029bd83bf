import { createPrng } from '@waiter/base'
import { FullPlatform } from '@waiter/scaling'
import t from 'tap'
import { FULL_PLATFORM_TIMES } from '../src/full-platform.ts'
import type { Quota } from '../src/share-capacity.ts'

const STEP_MS = 500
const ROUND_MS_MAX = 900_000
const { placeMs, pauseMs, competeMs, restMs } = FULL_PLATFORM_TIMES

function service(wanted: number, changes: object = {}) {
  return {
    user: 'a',
    cpus: 1,
    mem: 0,
    priority: 1,
    isIdle: false,
    stopMs: 0,
    wanted,
    held: 0,
    canStop: true,
    ...changes,
  }
}
type Resource = 'cpus' | 'mem'
type Service = ReturnType<typeof service>

/** A leader and a platform of a size that the leader does not know. The platform starts instances in order of arrival. */
class World {
  readonly sharing: FullPlatform<Service, Resource>
  readonly services: Service[] = []
  readonly size: Record<Resource, number>
  /** Free room that a service needs besides its size, as if the room were spread over nodes. */
  readonly waste = new Map<Service, number>()
  nowMs = 0
  stops = 0

  constructor(cpus: number, weights: Record<string, number> = {}, mem = 1) {
    const quotas = Object.entries(weights).map(([user, weight]): [string, Quota] => [
      user,
      { cpus: 1, memMb: 1, weight },
    ])
    this.sharing = new FullPlatform(new Map(quotas), ROUND_MS_MAX)
    this.size = { cpus, mem }
  }

  get held(): number[] {
    return this.services.map(({ held }) => held)
  }

  add(one: Service, forMs = 5_000): Service {
    this.services.push(one)
    this.pass(forMs)
    return one
  }

  pass(ms: number, afterStep = (): void => undefined): void {
    for (let left = ms; left > 0; left -= STEP_MS) {
      this.nowMs += STEP_MS
      for (const one of this.services) this.#follow(one)
      for (const one of this.services) this.#start(one)
      const describe = (one: Service) => ({
        ...one,
        size: { cpus: one.cpus, mem: one.mem },
        lacks: one.held < this.#requested(one) ? this.#lacks(one) : [],
      })
      for (const one of this.services)
        if (describe(one).lacks.length > 0 && !this.sharing.has(one)) this.sharing.add(one, describe(one), this.nowMs)
      this.sharing.update(describe, this.nowMs)
      afterStep()
    }
  }

  #requested(one: Service): number {
    return Math.min(one.wanted, this.sharing.shareOf(one))
  }

  #follow(one: Service): void {
    const surplus = one.canStop ? Math.max(0, one.held - this.#requested(one)) : 0
    one.held -= surplus
    this.stops += surplus
  }

  #start(one: Service): void {
    while (one.held < this.#requested(one) && this.#lacks(one).length === 0) one.held += 1
  }

  #lacks(one: Service): Resource[] {
    return (['cpus', 'mem'] as const).filter(name => {
      const used = this.services.reduce((sum, other) => sum + other.held * other[name], one[name])
      return used + (name === 'cpus' ? (this.waste.get(one) ?? 0) : 0) > this.size[name]
    })
  }
}

t.test('F1 refused services share what they hold, and others keep their instances', async t => {
  const w = new World(20, { b: 2 })
  w.add(service(8, { user: 'c', isIdle: true }))
  w.add(service(100))
  t.strictSame(w.held, [8, 12])
  w.add(service(100, { user: 'b' }))
  t.strictSame(w.held, [8, 4, 8])
  w.add(service(1))
  t.strictSame(w.held, [8, 3, 8, 1])
})

t.test('F2 services are limited only while capacity is being freed', async t => {
  const w = new World(10)
  const flood = w.add(service(100))
  t.equal(w.sharing.shareOf(flood), Number.POSITIVE_INFINITY, 'alone, it may keep asking for more')
  const other = w.add(service(2), STEP_MS)
  t.strictSame(
    [w.sharing.shareOf(flood), w.sharing.isGettingRoom(flood), w.sharing.isGettingRoom(other)],
    [8, false, true],
  )
  w.pass(STEP_MS)
  t.strictSame(
    [w.held, w.sharing.shareOf(flood), w.sharing.isGettingRoom(other)],
    [[8, 2], Number.POSITIVE_INFINITY, false],
  )
  other.wanted = 0
  w.pass(STEP_MS)
  t.strictSame(w.held, [10, 0])
})

t.test('F3 a service competes for a while after its last refusal', async t => {
  const w = new World(10)
  const flood = w.add(service(100))
  flood.wanted = 10
  w.add(service(1))
  t.strictSame(w.held, [9, 1])
  flood.wanted = 9
  w.pass(competeMs + STEP_MS)
  t.ok(w.sharing.isEmpty)
})

t.test('F4 doubles the freed capacity if it does not help', async t => {
  const w = new World(100)
  w.add(service(1_000))
  const large = service(1, { cpus: 4 })
  w.waste.set(large, 10)
  const sizes = new Set<number>()
  w.add(large, 0)
  w.pass(3 * placeMs, () => sizes.add(w.held[0]!))
  t.strictSame([...sizes], [100, 96, 92, 84])
  t.strictSame(w.held, [96, 1], 'the flood gets the spare room back')
})

t.test('F5 a service that fits nowhere takes at most its share, and ever more rarely', async t => {
  const w = new World(16)
  w.add(service(100))
  const hopeless = service(1)
  w.waste.set(hopeless, 1_000)
  w.add(hopeless, 0)
  const floodSizes: number[] = []
  w.pass(7_200_000, () => floodSizes.push(w.held[0]!))
  t.equal(Math.min(...floodSizes), 8)
  const lastHour = floodSizes.slice(floodSizes.length / 2)
  t.ok(lastHour.filter(size => size < 16).length < 0.1 * lastHour.length)

  const tooLarge = new World(16)
  tooLarge.add(service(100))
  tooLarge.add(service(1, { cpus: 17 }), 60_000)
  t.equal(tooLarge.stops, 0)
})

t.test('F6 the placement timeout begins only after the surplus instances have stopped', async t => {
  const w = new World(10)
  const flood = w.add(service(100, { canStop: false }))
  const other = w.add(service(1), ROUND_MS_MAX - STEP_MS)
  t.strictSame([w.sharing.shareOf(flood), w.sharing.isGettingRoom(other)], [9, true])
  w.pass(pauseMs / 2)
  t.strictSame(
    [w.sharing.shareOf(flood), w.sharing.isGettingRoom(other)],
    [Number.POSITIVE_INFINITY, false],
    'the round ends',
  )
  flood.canStop = true
  w.pass(pauseMs)
  t.strictSame(w.held, [9, 1])
})

t.test('F7 under constant demand, every service gets an instance and then nothing stops any more', async t => {
  const random = createPrng(1)
  const failures = Array.from({ length: 200 }).flatMap(() => {
    const w = new World(30 + random.below(60), {}, 30 + random.below(60))
    for (let count = 2 + random.below(4); count > 0; count--) {
      const changes = {
        user: `user-${random.below(3)}`,
        cpus: 1 + random.below(4),
        mem: 1 + random.below(4),
        priority: 1 + random.below(3),
      }
      w.add(service(100, changes), STEP_MS)
    }
    w.pass(15_000)
    const { stops } = w
    w.pass(15_000)
    return w.stops === stops && !w.held.includes(0) ? [] : [{ size: w.size, services: w.services }]
  })
  t.strictSame(failures, [])
})

t.test('F8 services that lack different resources share, too', async t => {
  const w = new World(9, {}, 20)
  w.add(service(100, { cpus: 2, mem: 4 }))
  w.add(service(1, { cpus: 0.5, mem: 8 }))
  t.strictSame(w.held, [3, 1])

  const withoutMemory = new World(10)
  withoutMemory.add(service(100))
  withoutMemory.add(service(1, { mem: 2 }), 60_000)
  t.equal(withoutMemory.stops, 0, 'nothing stops for a resource that the others do not hold')
})

t.test('F9 a service that has given up instances claims none for a minute', async t => {
  const w = new World(12)
  const first = w.add(service(100))
  const second = w.add(service(100))
  t.strictSame(w.held, [6, 6])
  second.priority = 0.5
  w.pass(restMs - 10_000)
  t.strictSame(w.held, [6, 6])
  w.pass(10_000)
  t.strictSame([first.held, second.held], [8, 4])
})

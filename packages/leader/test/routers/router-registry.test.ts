import { silentLogger } from '@waiter/base'
import { STORE_PREFIXES } from '@waiter/services'
import { createMemoryStore, type KeyValueStore, storeUnavailable } from '@waiter/store'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { RouterRegistry } from '../../src/routers/router-registry.ts'
import type { HostStart } from '../../src/state/leader-options.ts'

const signal = new AbortController().signal

class World {
  readonly store: KeyValueStore = createMemoryStore()
  readonly clock = new VirtualClock()
  #term = 0

  leader(own = { hostId: 'east', startId: 'start-1' }): RouterRegistry {
    return new RouterRegistry({ ...this, own, term: ++this.#term, log: silentLogger })
  }

  /** Lets a new leader take over. @returns the ids of the routers that it waits for */
  async takeOver(own?: HostStart): Promise<readonly string[]> {
    const routers = this.leader(own).takeOver(signal)
    await this.clock.settle()
    return (await routers).map(({ routerId }) => routerId).sort()
  }

  /** What happened, after everything under way is done. */
  async settled(happened: readonly string[]): Promise<readonly string[]> {
    await this.clock.settle()
    return happened
  }
}

const router = (routerId: string, nodeId = 'east-1') => ({ routerId, nodeId, worker: 1 })

t.test('a leader expects the routers of other hosts, and those from the current run of its own host', async t => {
  const world = new World()
  const first = world.leader()
  const happened: string[] = []
  const note = (what: string) => () => void happened.push(what)
  first.register({ ...router('r1'), hostId: 'east', startId: 'start-1' }, note('r1'))
  first.register({ ...router('r2', 'west-1'), hostId: 'west', startId: 'start-7' }, note('r2'))
  t.strictSame(await world.settled(happened), ['r1', 'r2'])
  const on = (hostId: string, startId: string) => world.takeOver({ hostId, startId })
  t.strictSame(await on('east', 'start-1'), ['r1', 'r2'])
  t.strictSame(await on('east', 'start-2'), ['r2'], 'its own ended with the former start')
  t.strictSame(await on('west', 'start-8'), ['r1'])
  t.strictSame(await on('north', 'start-1'), ['r1', 'r2'])
})

t.test('a later leader waits for a dead router until its record is removed', async t => {
  const world = new World()
  const registry = world.leader()
  const happened: string[] = []
  const note = (what: string) => () => void happened.push(what)
  registry.register(router('r1'), note('registered'))
  await world.clock.settle()
  registry.register(router('r1'), note('again'))
  t.strictSame(happened, ['registered', 'again'], 'what is written down already is so at once')
  registry.markDead('r1', note('marked'))
  t.strictSame(await world.settled(happened), ['registered', 'again', 'marked'])
  const records = async () => {
    const found: string[] = []
    for await (const { value } of world.store.list(STORE_PREFIXES.routers)) found.push(value)
    return found
  }
  t.match(await records(), [/"given-up":true/])
  registry.remove('r1', note('removed'))
  t.strictSame(await world.settled(happened), ['registered', 'again', 'marked', 'removed'])
  t.strictSame(await records(), [])
  registry.remove('r1', note('removed again'))
  registry.markDead('r2', note('unknown'))
  t.strictSame(happened.slice(4), ['removed again', 'unknown'], 'there is nothing to be written')
})

t.test('a router that returns before its removal stays; a new one with its worker id removes it', async t => {
  const world = new World()
  const registry = world.leader()
  const happened: string[] = []
  const note = (what: string) => () => void happened.push(what)
  registry.register(router('r1'), note('r1'))
  await world.clock.settle()
  registry.remove('r1', note('r1 removed'))
  registry.register(router('r1'), note('r1 back'))
  t.strictSame(await world.settled(happened), ['r1', 'r1 back'])
  registry.remove('r1', note('r1 removed'))
  registry.register(router('r2'), note('r2'))
  t.strictSame(await world.settled(happened), ['r1', 'r1 back', 'r2', 'r1 removed'])
  t.strictSame(await world.takeOver(), ['r2'])
})

t.test('a later leader takes over the registry, and late writes of the former one fail', async t => {
  const world = new World()
  const former = world.leader()
  const happened: string[] = []
  const note = (what: string) => () => void happened.push(what)
  former.register(router('r1'), note('r1'))
  await world.clock.settle()
  t.strictSame(await world.takeOver(), ['r1'])
  former.markDead('r1', note('r1 given up'))
  former.register(router('r2', 'east-2'), note('r2'))
  t.strictSame((await world.settled(happened)).includes('r1 given up'), false, 'it does not lead, and gives nobody up')
  former.remove('r1', note('r1 removed'))
  t.strictSame(await world.settled(happened), ['r1'])
  t.ok((await world.takeOver()).includes('r1'))
})

t.test('retries an unavailable store, and confirms nothing until it responds', async t => {
  const world = new World()
  const { compareAndSet } = world.store
  let isAway = true
  world.store.compareAndSet = async (...write) => {
    if (isAway) throw storeUnavailable('nobody leads')
    return await compareAndSet.apply(world.store, write)
  }
  const registry = world.leader()
  const happened: string[] = []
  registry.register(router('r1'), () => void happened.push('r1'))
  await world.clock.advance(5_000)
  t.strictSame(happened, [])
  isAway = false
  await world.clock.advance(2_000)
  t.strictSame(await world.settled(happened), ['r1'])
})

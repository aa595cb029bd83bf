import { silentLogger } from '@waiter/base'
import type { Discovery, TokenRecord } from '@waiter/services'
import { readUseRecord, USE_DELAY_MS, USE_LIMITS } from '@waiter/services/use'
import { createMemoryStore } from '@waiter/store'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { NOTED_USES_MAX, UseRecorder } from '../src/versions/use-recorder.ts'

const RECORD = { owner: 'alice' } as TokenRecord

/** Routers that share a store, in virtual time. */
class World {
  readonly clock = new VirtualClock()
  readonly store = createMemoryStore()
  readonly router = this.open()
  record: TokenRecord | undefined = RECORD
  outage: 'fails' | 'hangs' | undefined
  writes = 0

  open(): UseRecorder {
    const { clock, store } = this
    const compareAndSet: typeof store.compareAndSet = async (...args) => {
      if (this.outage === 'hangs') await new Promise(() => undefined)
      if (this.outage === 'fails') throw new Error('There is no leader.')
      this.writes += 1
      return await store.compareAndSet(...args)
    }
    const parts = { store: { get: (key: string) => store.get(key), compareAndSet }, clock, log: silentLogger }
    return new UseRecorder({ ...parts, findToken: () => this.record })
  }

  call(user: string, { router = this.router, id = 'id', agent = 'curl' } = {}): void {
    const version = { selector: 'v1', found: { id, tags: [{ name: 'v1' }] } }
    const discovery = { records: [{ token: 'shop', record: this.record }], version } as unknown as Discovery
    router.note(discovery, user, '10.0.0.7', agent)
  }

  async stored(owner = 'alice') {
    return readUseRecord((await this.store.get('version-use/shop'))?.value, owner).uses.flatMap(use => use.callers)
  }

  async users(owner?: string): Promise<string[]> {
    return (await this.stored(owner)).map(({ user }) => user).sort()
  }
}

t.test('a new caller is stored soon, and further requests every few minutes', async t => {
  const w = new World()
  w.call('billing')
  w.call('search', { router: w.open(), agent: 'x'.repeat(5_000) })
  t.equal((await w.router.read('shop', RECORD)).uses.length, 1, 'a router knows its own notes at once')
  await w.clock.advance(1_000)
  t.strictSame(await w.users(), ['billing', 'search'])
  t.equal(Math.max(...(await w.stored()).map(({ agent }) => agent.length)), USE_LIMITS.textChars)
  w.writes = 0
  let lastMs = 0
  for (let second = 0; second < 590; second++) {
    w.call('billing')
    lastMs = w.clock.wallMs()
    await w.clock.advance(1_000)
  }
  await w.clock.advance(10 * USE_DELAY_MS)
  t.strictSame([w.writes, (await w.stored())[0]?.atMs], [2, lastMs])
  w.call('billing')
  await w.clock.advance(1_000)
  t.equal(w.writes, 3, 'the first request after a pause is stored soon')
})

t.test('a stream of new callers causes few writes', async t => {
  const w = new World()
  for (let second = 0; second < 1_200; second++) {
    w.call(`user-${second}`)
    await w.clock.advance(1_000)
  }
  t.strictSame([w.writes, (await w.stored()).length], [11, USE_LIMITS.callers])
})

t.test('notes outlast an outage of the store, and a router stores them when it stops', async t => {
  const w = new World()
  w.outage = 'fails'
  w.call('billing')
  await w.clock.advance(3 * USE_DELAY_MS)
  w.outage = undefined
  await w.clock.advance(USE_DELAY_MS)
  t.strictSame(await w.users(), ['billing'])
  w.call('search')
  await w.router.stop()
  t.strictSame(await w.users(), ['billing', 'search'])

  const router = w.open()
  w.outage = 'hangs'
  w.call('lost', { router })
  await Promise.all([router.stop(), w.clock.advance(2_000)])
  t.strictSame(await w.users(), ['billing', 'search'])
})

t.test('the callers of a former owner or a deleted token are not stored', async t => {
  const w = new World()
  w.call('billing')
  w.record = { owner: 'bob' } as TokenRecord
  t.strictSame((await w.router.read('shop', w.record)).uses, [])
  w.call('search', { router: w.open() })
  await w.clock.advance(1_000)
  t.strictSame([await w.users('alice'), await w.users('bob')], [[], ['search']])
  w.call('late')
  w.record = undefined
  await w.clock.advance(1_000)
  t.strictSame(await w.users('bob'), ['search'])
})

t.test('a router with too many notes takes further ones when those have aged', async t => {
  const w = new World()
  for (let token = 0; token < NOTED_USES_MAX; token++) {
    const version = { selector: 'id', found: { id: 'id', tags: [] } }
    w.router.note({ records: [{ token: `t${token}`, record: RECORD }], version } as unknown as Discovery, '', '', '')
  }
  w.call('refused')
  w.record = undefined
  await w.clock.advance(2 * USE_DELAY_MS)
  w.record = RECORD
  w.call('billing')
  await w.clock.advance(1_000)
  t.strictSame(await w.users(), ['billing'])
})

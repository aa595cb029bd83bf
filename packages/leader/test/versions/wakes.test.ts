import { createServicesConfig, resolveDescriptor, type TokenRecord } from '@waiter/services'
import t, { type Test } from 'tap'
import type { LeaderSettings } from '../../src/state/leader-settings.ts'
import { World } from '../support/scaling-world.ts'

const SECOND = 1_000
const MINUTE = 60_000
const BASE = {
  cmd: 'serve',
  cpus: 1,
  mem: 64,
  version: '1',
  'run-as-user': 'alice',
  'permitted-user': '*',
  'concurrency-level': 10,
}
const SYSTEM = { cluster: 'waiter', root: 'waiter', owner: 'alice', 'last-update-user': 'alice', deleted: false }
const ONE_CPU = { capacity: { capacity: { cpus: 1, memMb: Number.POSITIVE_INFINITY }, quotas: new Map() } }
/** Each of these lets an unused instance go in another way. */
const WAYS_TO_SLEEP = [
  {},
  { 'scaling-policy': 'kpa' },
  { 'idle-timeout-mins': 2 },
  { 'idle-timeout-mins': 2, 'scaling-policy': 'adaptive' },
  { 'keep-warm-secs': 100 },
  { 'busy-check': '/busy' },
]

/** A leader with several tokens, each of which names its service. */
class Chain extends World {
  readonly #records = new Map<string, TokenRecord>()

  async write(name: string, keys: object = {}): Promise<void> {
    const key = `tokens/${name}`
    const record = { ...BASE, ...SYSTEM, name, 'last-update-time': this.clock.wallMs(), ...keys }
    const text = JSON.stringify({ ...record, previous: this.#records.get(name) })
    this.#records.set(name, JSON.parse(text))
    await this.store.compareAndSet(key, (await this.store.get(key))?.version ?? 0, text)
    await this.quiesce()
  }

  resolve(name: string) {
    const resolved = resolveDescriptor({
      headers: new Map([['token', name]]),
      host: undefined,
      findToken: () => this.#records.get(name),
      requester: 'alice',
      isOneUser: false,
      config: createServicesConfig(),
    })
    if (!resolved.ok) throw new Error(resolved.error.message)
    return resolved.value
  }

  /** Sends a request that stays open. */
  async enter(name: string): Promise<void> {
    const { definition, reference } = this.resolve(name)
    this.front.sourceTokens = [...reference]
    await this.send(1, definition)
  }

  leave(name: string): Promise<void> {
    return this.answer(this.resolve(name).definition)
  }

  /** Lists the name of each instance, with a mark if it is on standby. */
  awake(): readonly string[] {
    return [...this.scheduler.services.values()]
      .flatMap(({ definition: { id, effective } }) =>
        this.scheduler.running(id).map(({ standby }) => `${effective.name}${standby ? '?' : ''}`),
      )
      .sort()
  }

  idsOf(name: string): readonly string[] {
    return this.scheduler.running(this.resolve(name).serviceId).map(({ instanceId }) => instanceId)
  }

  reasonOf(name: string): string | undefined {
    return this.leader.status.explain([this.resolve(name).serviceId])[0]?.status.reason
  }
}

async function begin(t: Test, tokens: Record<string, object>, settings: Partial<LeaderSettings> = {}): Promise<Chain> {
  const w = new Chain()
  await w.start(settings)
  t.teardown(() => w.stop())
  w.front = w.router('r')
  await w.pass(5 * SECOND, 5 * SECOND)
  for (const [name, keys] of Object.entries(tokens)) await w.write(name, keys)
  return w
}

t.test('a circle starts before any instance is healthy, stays while its root is used, and then sleeps', async t => {
  for (const keys of WAYS_TO_SLEEP) {
    const w = await begin(t, {
      shop: { ...keys, wakes: ['api'] },
      api: { ...keys, wakes: ['search'] },
      search: { ...keys, wakes: ['shop'] },
      other: keys,
    })
    const story = JSON.stringify(keys)
    t.strictSame(w.awake(), [], 'a write starts nothing')
    w.scheduler.isHealthyAtOnce = false
    await w.enter('shop')
    t.strictSame(w.awake(), ['api', 'search', 'shop'], story)
    const ids = ['shop', 'api', 'search'].flatMap(name => w.idsOf(name))
    for (const id of ids) w.scheduler.setState(id, 'healthy')
    w.scheduler.isHealthyAtOnce = true
    await w.enter('api')
    await w.leave('api')
    await w.pass(40 * MINUTE, 2 * MINUTE)
    t.strictSame([...w.idsOf('api'), ...w.idsOf('search')], ids.slice(1), story)
    for (const name of ['api', 'search']) t.match(w.reasonOf(name), /One instance stays while shop is in use\./, story)
    await w.leave('shop')
    await w.pass(10 * MINUTE, 30 * SECOND)
    t.strictSame([w.awake(), w.scheduler.count('create'), w.scheduler.count('scale')], [[], 3, 0], story)
    await w.enter('search')
    await w.pass(SECOND)
    t.strictSame(w.awake(), ['api', 'search', 'shop'], story)
  }
})

t.test("a root's own keys and jobs prolong the hold, and the list of its latest write applies", async t => {
  const w = await begin(t, {
    shop: { 'keep-warm-secs': 600, 'busy-check': '/busy', wakes: ['api'] },
    api: {},
    cart: {},
  })
  await w.enter('shop')
  await w.leave('shop')
  const ids = w.idsOf('api')
  w.callInstance = async () => ({ kind: 'response', host: 'localhost', status: 409 })
  await w.pass(15 * MINUTE, MINUTE)
  t.strictSame(w.idsOf('api'), ids)
  w.callInstance = async () => ({ kind: 'refused' })
  await w.pass(MINUTE)
  t.strictSame(w.awake(), [])
  await w.write('shop', { 'always-on': true, wakes: ['api'] })
  await w.pass(SECOND)
  t.strictSame(w.awake(), ['api', 'shop'])
  await w.write('shop', { 'always-on': true, wakes: ['cart'] })
  await w.pass(5 * MINUTE)
  t.strictSame(w.awake(), ['cart', 'shop'])
})

t.test('a token of two roots starts once, and stays until both sleep', async t => {
  const w = await begin(t, { shop: { wakes: ['api'] }, admin: { wakes: ['api'] }, api: {} })
  await w.enter('shop')
  const ids = w.idsOf('api')
  await w.enter('admin')
  await w.leave('shop')
  await w.pass(10 * MINUTE)
  t.strictSame([w.awake(), w.idsOf('api')], [['admin', 'api'], ids])
  t.match(w.reasonOf('api'), 'while admin is in use')
  await w.leave('admin')
  await w.pass(10 * MINUTE)
  t.strictSame(w.awake(), [])
})

t.test('a root on standby holds nothing, and its next request wakes the others', async t => {
  const tokens = { shop: { wakes: ['api', 'cart'] }, api: { standby: false }, cart: {} }
  const w = await begin(t, tokens, { standbyMemMb: 200 })
  const { machine } = w.scheduler
  machine.program = {
    startsAs: () => 'starting',
    started: instance => machine.become(instance, 'healthy', { startedAtMs: instance.startedAtMs - SECOND }),
  }
  await w.enter('shop')
  await w.leave('shop')
  await w.pass(10 * MINUTE)
  t.strictSame(w.awake(), ['cart?', 'shop?'])
  await w.stop()
  await w.start({ standbyMemMb: 200 })
  w.front.attachTo(w.leader)
  await w.pass(MINUTE)
  t.strictSame([w.awake(), w.scheduler.count('scale')], [['cart?', 'shop?'], 0], 'also under a new leader')
  await w.enter('shop')
  await w.leave('shop')
  await w.pass(SECOND)
  t.strictSame(w.awake(), ['api', 'cart', 'shop'])
})

t.test('only live tokens of the same owner start, whenever they are written', async t => {
  const w = await begin(t, {
    shop: { wakes: ['theirs', 'sold', 'paused', 'gone', 'later', 'anybody'] },
    theirs: { owner: 'bob', wakes: ['behind'] },
    behind: {},
    sold: {},
    paused: { maintenance: { message: 'Back soon' } },
    gone: { deleted: true },
    anybody: { 'run-as-user': undefined },
  })
  await w.write('sold', { owner: 'bob' })
  await w.enter('shop')
  await w.pass(MINUTE)
  t.strictSame(w.awake(), ['shop'])
  await w.write('later')
  await w.write('paused')
  await w.pass(SECOND)
  t.strictSame(w.awake(), ['later', 'paused', 'shop'])
  await w.write('later', { owner: 'bob' })
  await w.pass(15 * MINUTE)
  t.strictSame(w.awake(), ['paused', 'shop'], 'a hold ends when the name changes hands')
})

t.test('a hold outlasts a leader, follows an update, and replaces an expired instance', async t => {
  const w = await begin(t, { shop: { wakes: ['api'] }, api: {} })
  await w.enter('shop')
  await w.pass(5 * MINUTE)
  const ids = w.idsOf('api')
  await w.changeLeader()
  await w.pass(10 * MINUTE)
  t.strictSame(w.idsOf('api'), ids)
  w.leader.instances.signal({
    serviceId: w.resolve('api').serviceId,
    instanceId: ids[0]!,
    kind: 'expire',
    drainTimeoutMs: 0,
  })
  await w.pass(MINUTE)
  t.strictSame([w.awake(), w.idsOf('api').includes(ids[0]!)], [['api', 'shop'], false])
  await w.write('api', { version: '2' })
  await w.pass(30 * MINUTE)
  t.strictSame([w.awake(), w.idsOf('api').length], [['api', 'shop'], 1])
  await w.leave('shop')
  await w.pass(10 * MINUTE)
  t.strictSame(w.awake(), [])
})

t.test('the idle timeout of a held service waits for a request that a router has announced', async t => {
  const keys = { 'idle-timeout-mins': 1 }
  const w = await begin(t, { shop: { wakes: ['api'] }, api: { ...keys, wakes: ['cart'] }, cart: keys })
  await w.enter('shop')
  await w.pass(5 * MINUTE)
  const { definition, reference } = w.resolve('api')
  w.leader.need(definition, reference)
  await w.pass(SECOND)
  t.notMatch(w.reasonOf('api'), 'while shop is in use')
  await w.pass(5 * MINUTE)
  t.match(w.reasonOf('api'), 'while shop is in use')
})

t.test('a killed service stays stopped until the next wake', async t => {
  const w = await begin(t, { shop: { wakes: ['api'] }, api: {} })
  await w.enter('shop')
  const killed = w.leader.delete(w.resolve('api').serviceId)
  await w.pass(MINUTE)
  await killed
  t.strictSame(w.awake(), ['shop'])
  await w.leave('shop')
  await w.pass(10 * MINUTE)
  await w.enter('shop')
  await w.pass(SECOND)
  t.strictSame(w.awake(), ['api', 'shop'])
})

t.test('with room for one instance, the root gets it as soon as without the key, and keeps it', async t => {
  const startsOf = async (wakes: readonly string[]): Promise<readonly string[]> => {
    const w = await begin(t, { shop: { wakes }, api: {}, other: {} }, ONE_CPU)
    const seen: string[] = []
    const watch = async (): Promise<void> => {
      for (let step = 0; step < 20; step++) await w.pass(50, 50).then(() => seen.push(w.awake().join()))
      await w.pass(MINUTE)
      seen.push(w.awake().join())
    }
    await w.enter('shop')
    await watch()
    await w.leave('shop')
    await w.enter('other')
    await watch()
    await w.leave('other')
    await w.enter('shop')
    await watch()
    return seen
  }
  const seen = await startsOf(['api'])
  t.strictSame(seen, await startsOf([]))
  t.strictSame([seen[0], seen[41], seen.at(-1)], ['shop', 'other', 'shop'])
})

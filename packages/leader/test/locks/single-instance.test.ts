import { WaiterError } from '@waiter/base'
import type { SilentHost } from '@waiter/schedulers'
import {
  createServicesConfig,
  type Descriptor,
  type LockRecord,
  releaseLock,
  resolveDescriptor,
  type ServiceDefinition,
  type TokenRecord,
} from '@waiter/services'
import { MemoryTasks } from '@waiter/testkit/memory-scheduler'
import t, { type Test } from 'tap'
import type { LeaderSettings } from '../../src/state/leader-settings.ts'
import { causeOf } from '../support/causes.ts'
import { LeaderWorld } from '../support/leader-world.ts'
import { TOKEN_RECORD } from '../support/model-router.ts'

const SINGLE = { 'single-instance': true }
const RECIPE = { 'max-instances': 1, 'fallback-period-secs': 0, 'stale-timeout-mins': 0 }

/** A leader with one token, `db`. */
class LockWorld extends LeaderWorld {
  silent: readonly SilentHost[] = []
  readonly tasks = new MemoryTasks('host-a', this.clock)
  #record: TokenRecord | undefined

  static async open(t: Test, settings: Partial<LeaderSettings> = {}): Promise<LockWorld> {
    const world = new LockWorld()
    Object.assign(world.scheduler, { findSilentHosts: () => world.silent, tasks: world.tasks })
    await world.start(settings)
    t.teardown(() => world.stop())
    return world
  }

  /** Writes a version of the token, and asks for it as a router does. */
  async deploy(version: string, keys: object): Promise<Descriptor> {
    const description = { cmd: 'serve', cpus: 1, mem: 64, 'run-as-user': 'alice', 'min-instances': 1, version, ...keys }
    const previous = this.#record && { previous: this.#record }
    const record = { ...TOKEN_RECORD, ...description, ...previous, 'last-update-time': this.clock.wallMs() }
    this.#record = record
    await this.#put('tokens/db', record)
    const resolved = resolveDescriptor({
      headers: new Map([['token', 'db']]),
      host: undefined,
      findToken: () => record,
      requester: 'alice',
      isOneUser: false,
      config: createServicesConfig(),
    })
    if (!resolved.ok) throw new Error(resolved.error.message)
    await this.ask(resolved.value)
    return resolved.value
  }

  async ask({ definition, reference }: Descriptor): Promise<void> {
    this.leader.need(definition, reference)
    await this.pass(500)
  }

  /** Asks once for an exclusive task. @returns why it waits */
  async runTask(id: string, { definition }: Descriptor): Promise<string | undefined> {
    const order = { definition, command: 'work', timeMsMax: 3_600_000, client: { user: 'alice' } }
    const request = { task: { id, place: 'host-a' }, order, token: 'db', isExclusive: true }
    const [waiting] = await Promise.all([this.leader.tasks.start(request), this.pass(2_000)])
    return waiting
  }

  /** The versions of all running instances. */
  get running(): readonly string[] {
    return [...this.scheduler.services.values()].flatMap(({ definition, running }) =>
      Array.from(running.keys(), () => definition.effective.version),
    )
  }

  async lock(): Promise<LockRecord | undefined> {
    const entry = await this.store.get('locks/db')
    return entry && JSON.parse(entry.value)
  }

  async release(): Promise<void> {
    await this.#put('locks/db', releaseLock((await this.lock())!))
    await this.pass(2_000)
  }

  async #put(key: string, value: object): Promise<void> {
    await this.store.compareAndSet(key, (await this.store.get(key))?.version ?? 0, JSON.stringify(value))
    await this.quiesce()
  }
}

const UPDATES = [
  ['with single-instance', SINGLE, SINGLE],
  ['that adds single-instance', { 'min-instances': 3 }, SINGLE],
  ['that removes single-instance', SINGLE, {}],
  ['with one instance and no fallback', RECIPE, RECIPE],
] as const

for (const [title, before, after] of UPDATES)
  t.test(`an update ${title} starts the new version only when the old one has ended`, async t => {
    const world = await LockWorld.open(t)
    await world.deploy('1', before)
    world.scheduler.onStop = () => {
      world.scheduler.isHolding = true
    }
    const { serviceId } = await world.deploy('2', after)
    await world.pass(20_000)
    t.strictSame(new Set(world.running), new Set(['1']))
    t.match(world.view(serviceId)?.summary, { startProgress: /another version must end first/, startTrouble: null })
    world.scheduler.isHolding = false
    world.scheduler.letGo()
    await world.pass(2_000)
    t.strictSame(world.running, ['2'])
    t.equal((await world.lock())?.holder, after === SINGLE ? serviceId : undefined)
  })

t.test('an old version that a late request names gets no instance', async t => {
  const world = await LockWorld.open(t)
  const old = await world.deploy('1', SINGLE)
  await world.deploy('2', SINGLE)
  await world.ask(old)
  await world.pass(10_000)
  t.strictSame(world.running, ['2'])
})

t.test('a version that can never fit is withdrawn, and the old one keeps running', async t => {
  const world = await LockWorld.open(t, { capacity: { capacity: { cpus: 8, memMb: 100 }, quotas: new Map() } })
  await world.deploy('1', SINGLE)
  const { serviceId } = await world.deploy('2', { ...SINGLE, mem: 200 })
  await world.pass(2_000)
  t.match(world.view(serviceId)?.summary.successions[0], { kind: 'withdrawn', reason: /can never fit/ })
  t.strictSame(world.running, ['1'])
})

t.test('a fallback from before single-instance is replaced one after the other, too', async t => {
  const world = await LockWorld.open(t, { capacity: { capacity: { cpus: 8, memMb: 100 }, quotas: new Map() } })
  const { serviceId } = await world.deploy('1', { 'min-instances': 1 })
  await world.deploy('2', { ...SINGLE, mem: 200 })
  await world.pass(10_000)
  const { instanceId } = world.scheduler.running(serviceId)[0]!
  world.leader.instances.signal({ serviceId, instanceId, kind: 'expire', drainTimeoutMs: 0 })
  await world.pass(5_000)
  t.strictSame(
    world.scheduler.running(serviceId).map(one => one.instanceId === instanceId),
    [false],
  )
})

t.test('an instance on an unreachable host is replaced only after a release, and stopped if it returns', async t => {
  const world = await LockWorld.open(t)
  const { serviceId } = await world.deploy('1', SINGLE)
  const instance = world.scheduler.running(serviceId)[0]!
  const { running } = world.scheduler.services.get(serviceId)!
  world.silent = [{ hostId: 'far', contact: 'given-up', instances: 'some' }]
  world.scheduler.setContact(instance.instanceId, 'given-up', 0)
  // The scheduler stops counting an instance on such a host.
  running.delete(instance.instanceId)
  await world.pass(60_000)
  t.equal(running.size, 0)
  t.match(world.view(serviceId)?.summary.startTrouble, /unreachable host \(far\).*waiter unlock db/)
  t.equal(causeOf(world, serviceId), 'single-instance-lock')
  await world.release()
  const replacements = [...running.keys()]
  t.equal(replacements.length, 1)
  t.equal(world.view(serviceId)?.summary.startTrouble, null)
  world.silent = []
  running.set(instance.instanceId, instance)
  world.scheduler.setContact(instance.instanceId, undefined, 2)
  await world.pass(2_000)
  t.strictSame([...running.keys()], replacements)
  t.strictSame(await world.lock(), { holder: serviceId, 'awaited-hosts': [], 'released-hosts': [] })
})

for (const [isListed, title] of [
  [true, 'a new leader that finds the holder does not wait for other hosts'],
  [false, 'a new leader that does not find the holder waits for the hosts that it has never reached'],
] as const)
  t.test(title, async t => {
    const world = await LockWorld.open(t)
    const { serviceId } = await world.deploy('1', SINGLE)
    await world.stop()
    if (!isListed) world.scheduler.machine.services.delete(serviceId)
    world.silent = [{ hostId: 'far', contact: 'given-up', instances: 'unknown' }]
    await world.start()
    await world.deploy('2', SINGLE)
    await world.pass(15_000)
    t.strictSame(world.running, isListed ? ['2'] : [])
    world.silent = []
    await world.pass(3_000)
    t.strictSame(world.running, ['2'])
  })

t.test('a returning host must first delete an old version that the leader has never seen there', async t => {
  const world = await LockWorld.open(t)
  const old = await world.deploy('1', {})
  await world.stop()
  world.scheduler.machine.services.delete(old.serviceId)
  world.silent = [{ hostId: 'far', contact: 'lost', instances: 'unknown' }]
  await world.start()
  await world.deploy('2', SINGLE)
  await world.ask(old)
  await Promise.all([world.leader.delete(old.serviceId), world.pass(5_000)])
  t.strictSame([world.scheduler.services.has(old.serviceId), world.running], [false, []])
  Object.assign(world.scheduler, {
    findSilentHosts: (matches: (definition: ServiceDefinition) => boolean) =>
      matches(old.definition) ? [{ hostId: 'far', contact: 'up', instances: 'some' }] : [],
  })
  await world.deploy('3', SINGLE)
  await world.pass(5_000)
  t.strictSame(world.running, [])
  Object.assign(world.scheduler, { findSilentHosts: () => [] })
  await world.pass(3_000)
  t.strictSame(world.running, ['3'])
})

t.test('an old version on a returning host ends first, even if its stored record is read slowly', async t => {
  const world = await LockWorld.open(t)
  const old = await world.deploy('1', {})
  await world.stop()
  world.scheduler.machine.services.delete(old.serviceId)
  world.silent = [{ hostId: 'far', contact: 'lost', instances: 'unknown' }]
  await world.start()
  await world.deploy('2', SINGLE)
  world.store.list = async function* () {
    yield await new Promise<never>(() => undefined)
  }
  world.scheduler.add(old.definition, 1)
  world.scheduler.endWatches()
  await world.pass(1_500)
  world.silent = []
  await world.pass(10_000)
  t.strictSame(world.running, ['2'])
})

t.test('an exclusive task runs beside no instance, also during an update and under a new leader', async t => {
  const world = await LockWorld.open(t)
  const first = await world.deploy('1', SINGLE)
  world.tasks.onBegin = () => t.strictSame(world.running, [])
  await world.runTask('first', first)
  t.equal(await world.runTask('first', first), undefined)
  t.match(await world.runTask('second', first), /Another task/)
  await world.stop()
  await world.start()
  const second = await world.deploy('2', SINGLE)
  await world.pass(20_000)
  await world.ask(second)
  t.strictSame(world.running, [])
  world.tasks.exit('first', 0)
  await world.pass(2_000)
  t.strictSame(world.running, ['2'])
})

t.test('a task whose client leaves while it waits never starts, and frees the lock', async t => {
  const world = await LockWorld.open(t)
  const version = await world.deploy('1', SINGLE)
  world.silent = [{ hostId: 'host-b', contact: 'lost', instances: 'some' }]
  t.match(await world.runTask('first', version), /unreachable host/)
  await world.pass(20_000)
  world.silent = []
  await world.pass(2_000)
  t.match(world.tasks.all.get('first')?.state, { cause: 'not-started' })
  t.strictSame(world.running, ['1'])
})

t.test('a task on a lost host keeps the lock until an administrator releases it', async t => {
  const world = await LockWorld.open(t)
  const version = await world.deploy('1', SINGLE)
  await world.runTask('first', version)
  await world.runTask('first', version)
  world.silent = [{ hostId: 'host-a', contact: 'given-up', instances: 'none' }]
  await world.pass(2_000)
  await world.ask(version)
  t.strictSame([world.running, (await world.lock())?.['awaited-hosts']], [[], ['host-a']])
  await world.release()
  t.strictSame(world.running, ['1'])
})

t.test('the old version goes on if the host refuses the one that keeps a further path', async t => {
  const w = await LockWorld.open(t)
  await w.deploy('1', SINGLE)
  w.scheduler.failNext('create', new WaiterError('The files do not fit.', { code: 'WTR_NO_SPACE', status: 507 }))
  const keys = { ...SINGLE, 'data-directory': true, keep: ['HOME'] }
  await w.deploy('2', keys)
  t.strictSame([w.running, w.scheduler.count('delete')], [['1'], 0])
  await w.deploy('3', keys)
  await w.pass(2_000)
  t.strictSame(w.running, ['3'])
})

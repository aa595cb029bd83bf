import type { ServiceDefinition, ServiceDescription } from '@waiter/services'
import t, { type Test } from 'tap'
import { causeOf } from '../support/causes.ts'
import { service } from '../support/leader-world.ts'
import { begin, cpus, type World } from '../support/scaling-world.ts'

const POLICIES = ['waiter', 'adaptive', 'kpa'] as const

/** Starts a service with one request. `seen` has the lowest and highest number of instances from then on. */
async function run(t: Test, definition: ServiceDefinition) {
  const w = await begin(t)
  await w.serve(definition)
  const seen = { least: w.count(definition), most: w.count(definition) }
  w.scheduler.machine.subscribe(() => {
    seen.least = Math.min(seen.least, w.count(definition))
    seen.most = Math.max(seen.most, w.count(definition))
  })
  const ids = (): string[] => w.scheduler.running(definition.id).map(({ instanceId }) => instanceId)
  return { w, seen, ids, old: ids() }
}

function signal(w: World, { id }: ServiceDefinition, kind: 'expire' | 'soft-kill'): void {
  for (const { instanceId } of w.scheduler.running(id))
    w.leader.instances.signal({ serviceId: id, instanceId, kind, drainTimeoutMs: 0 })
}

const CAUSES: Record<string, (w: World, definition: ServiceDefinition) => unknown> = {
  'a restart': (w, definition) => signal(w, definition, 'expire'),
  'a draining host': (w, { id }) => {
    for (const { instanceId } of w.scheduler.running(id)) w.scheduler.setDrains(instanceId, true)
  },
  'old age': w => w.pass(60_000, 10_000),
}

for (const policy of POLICIES)
  for (const [cause, expire] of Object.entries(CAUSES))
    for (const count of [1, 3])
      t.test(`${policy}: ${cause} replaces ${count} of at most ${count} instances by stopping first`, async t => {
        const limits = { 'min-instances': count, 'max-instances': count, 'instance-expiry-mins': 1 }
        const definition = service('app', { ...limits, 'scaling-policy': policy })
        const { w, seen, ids, old } = await run(t, definition)
        await expire(w, definition)
        await w.pass(8_000, 500)
        t.strictSame([ids().length, ids().filter(id => old.includes(id)), seen.most], [count, [], count])
        t.equal(seen.least > 0, count > 1, 'one of several instances keeps serving')
      })

t.test('a restart brings back the only instance of a service that may scale to zero', async t => {
  const definition = service('app', { 'max-instances': 1 })
  const { w, seen, ids, old } = await run(t, definition)
  signal(w, definition, 'expire')
  await w.pass(2_000, 100)
  t.strictSame([ids().length, ids().includes(old[0]!), seen.most], [1, false, 1])
})

t.test('below the limit, a replacement starts first', async t => {
  const definition = service('app', { 'min-instances': 1, 'max-instances': 2 })
  const { w, seen } = await run(t, definition)
  signal(w, definition, 'expire')
  await w.pass(5_000, 500)
  t.strictSame(seen, { least: 1, most: 2 })
})

t.test('no further instance stops while a replacement is not healthy', async t => {
  const definition = service('app', { 'min-instances': 3, 'max-instances': 3 })
  const { w, ids, old } = await run(t, definition)
  w.scheduler.isHealthyAtOnce = false
  signal(w, definition, 'expire')
  await w.pass(20_000, 1_000)
  t.equal(ids().filter(id => old.includes(id)).length, 2)
})

for (const kind of ['expire', 'soft-kill'] as const) {
  const definition = service('app', { 'max-instances': 1, 'concurrency-level': 10 })
  const isClosing = (w: World): boolean =>
    Object.values(w.view(definition.id)?.scaling?.removals ?? {}).some(removal => Reflect.get(removal, 'isClosing'))

  t.test(`${kind}: a running request ends on the old instance, and a new one waits for the next`, async t => {
    const { w, seen, ids, old } = await run(t, definition)
    await w.send(1, definition)
    signal(w, definition, kind)
    await w.pass(1_000)
    await w.send(1, definition)
    await w.pass(40_000, 1_000)
    t.strictSame([ids(), w.front.waiting], [old, 1])
    await w.answer(definition)
    await w.pass(1_000)
    t.strictSame([w.front.waiting, w.front.inUse(definition.id, ids()[0]!), seen.most], [0, 1, 1])
  })

  t.test(`${kind}: a stream delays waiting requests by seconds, and a request without end by a minute`, async t => {
    const { w, seen, ids, old } = await run(t, definition)
    await w.send(1, definition)
    signal(w, definition, kind)
    await w.pass(10_000, 1_000)
    t.equal(isClosing(w), false)
    await w.send(1, definition)
    await w.pass(7_000, 1_000)
    t.equal(isClosing(w), true)
    await w.pass(56_000, 1_000)
    t.strictSame([ids().length, ids().includes(old[0]!), w.front.waiting, seen.most], [1, false, 0, 1])
  })

  t.test(`${kind}: if no request waits, streams are closed, but other requests may run on`, async t => {
    const { w, ids, old } = await run(t, definition)
    await w.send(1, definition)
    signal(w, definition, kind)
    await w.pass(33_000, 1_000)
    t.equal(isClosing(w), true)
    await w.pass(600_000)
    t.strictSame(ids(), old)
  })
}

/** Starts a leader whose hosts have 10,000 MiB of memory in all. */
async function beginWithMemory(t: Test): Promise<World> {
  const w = await begin(t)
  Object.assign(w.scheduler, {
    countFitting: ({ effective }: ServiceDefinition) => Math.max(1, Math.floor(10_000 / effective.mem)),
  })
  return w
}

const MEMORY_CASES: readonly [string, ServiceDescription, number][] = [
  ['one instance that fits once', { mem: 6_000 }, 1],
  ['as many as fit', { mem: 3_000 }, 3],
  ['its first instance, even if it does not fit', { mem: 20_000 }, 1],
  ['its min-instances', { mem: 6_000, 'min-instances': 2 }, 2],
  ['its max-instances', { mem: 6_000, 'max-instances': 4 }, 4],
]

for (const policy of POLICIES)
  for (const [title, parameters, count] of MEMORY_CASES)
    t.test(`${policy}: a service with large instances gets ${title}`, async t => {
      const w = await beginWithMemory(t)
      const definition = service('app', { ...parameters, 'scaling-policy': policy })
      await w.send(8, definition)
      await w.pass(60_000, 2_000)
      t.equal(w.count(definition), count)
      const namesMemory = /^No host has memory/.test(w.view(definition.id)?.summary.startTrouble ?? '')
      t.equal(causeOf(w, definition.id) === 'hosts-full', namesMemory)
      t.equal(namesMemory, parameters['max-instances'] === undefined)
    })

t.test('an instance that fits only once stops before its replacement starts', async t => {
  const w = await beginWithMemory(t)
  const definition = service('app', { mem: 6_000, 'min-instances': 1 })
  await w.serve(definition)
  signal(w, definition, 'expire')
  await w.pass(3_000, 100)
  t.strictSame(
    w.scheduler.calls.map(({ name }) => name).filter(name => name !== 'update'),
    ['create', 'kill', 'scale'],
  )
  t.equal(w.view(definition.id)?.summary.startTrouble, null)
})

for (const [key, capacity] of [
  ['scaling.capacity', { capacity: cpus(2), quotas: new Map() }],
  ['scaling.quotas', { capacity: cpus(8), quotas: new Map([['*', cpus(2)]]) }],
] as const)
  t.test(`a service that can never fit ${key} fails at once, and takes no room from others`, async t => {
    const w = await begin(t, { capacity })
    const [large, small] = [service('large', { cpus: 3 }), service('small', { 'min-instances': 2, cpus: 1 })]
    await w.serve(small)
    await w.send(1, large)
    t.match(w.view(large.id)?.summary.problem?.message, `raise ${key}`)
    await w.pass(60_000, 5_000)
    t.strictSame([w.count(large), w.count(small), w.scheduler.count('kill')], [0, 2, 0])
  })

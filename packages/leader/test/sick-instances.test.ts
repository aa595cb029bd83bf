import type { ServiceDescription } from '@waiter/services'
import t, { type Test } from 'tap'
import { ServiceLoads } from '../src/services/service-loads.ts'
import { service } from './support/leader-world.ts'
import { begin } from './support/scaling-world.ts'

/** Starts a service. `grow` reports its first instance as near its limit, and returns whether that is gone afterwards. */
async function run(t: Test, changes: ServiceDescription) {
  const definition = service('app', { 'min-instances': 1, ...changes })
  const w = await begin(t)
  await w.serve(definition)
  const seen = { least: w.count(definition) }
  w.scheduler.machine.subscribe(() => {
    seen.least = Math.min(seen.least, w.count(definition))
  })
  const ids = (): string[] => w.scheduler.running(definition.id).map(({ instanceId }) => instanceId)
  const grow = async (): Promise<boolean> => {
    const id = ids()[0]!
    w.scheduler.setState(id, 'healthy', { nearMemory: { usedMb: 110, limitMb: 128 } })
    await w.pass(8_000, 500)
    return !ids().includes(id)
  }
  return { w, definition, seen, ids, grow }
}

for (const policy of ['waiter', 'adaptive', 'kpa'] as const)
  t.test(`${policy}: an instance that has grown near its mem stops after its successor has started`, async t => {
    const { w, definition, seen, ids, grow } = await run(t, { 'scaling-policy': policy })
    const [old] = ids()
    t.strictSame([await grow(), ids().length, seen.least], [true, 1, 1])
    const { message } = w.view(definition.id)!.instances.find(({ instanceId }) => instanceId === old)!
    t.equal(message, `Instance ${old} is replaced, because its memory has grown to 110 of 128 MiB.`)
  })

t.test('without room for a successor, such an instance stays', async t => {
  for (const limit of [{ 'max-instances': 1 }, { 'single-instance': true }])
    t.equal(await (await run(t, limit)).grow(), false, JSON.stringify(limit))
})

t.test('instances that all grow to the same size are not replaced for ever', async t => {
  const { grow } = await run(t, {})
  t.strictSame([await grow(), await grow(), await grow(), await grow()], [true, true, true, false])
})

t.test(
  'failures in a row make one of several instances expire only if it refuses connections, or the router cannot tell',
  async t => {
    const loads = new ServiceLoads()
    const instances = Object.entries({ listening: true, refusing: false, unknown: undefined }).map(
      ([instanceId, isListening]) => ({ instanceId, inUse: 0, consecutiveFailures: 5, isListening }),
    )
    const row = {
      outstanding: 0,
      waiting: 0,
      total: 5,
      lastRequestMs: 0,
      finished: 5,
      failed: 5,
      latencyCounts: [],
      instances,
    }
    loads.set('r1', row, { nowMs: () => 0, wallMs: () => 0 })
    t.strictSame([...loads.suspects(5)], ['refusing', 'unknown'])
  },
)

/** Starts a service. `fail` reports so many answers of 503 in a row from its oldest instance, and returns whether that is gone afterwards. */
async function runFailing(t: Test, changes: ServiceDescription) {
  const { w, definition, seen, ids } = await run(t, changes)
  const report = (router: typeof w.front, consecutiveFailures: number, answered: number, isListening = true): void => {
    const instanceId = ids()[0]!
    const failed = Math.min(1, consecutiveFailures)
    const results = { instanceId, answered, failed, otherAnswers: 0, hanging: 0, hangingMs: 0, isOvertaken: false }
    const row = {
      ...{ serviceId: definition.id, outstanding: 0, waiting: 0, total: 1, lastRequestMs: w.clock.wallMs() },
      ...{ finished: 0, failed: 0, latencyCounts: [], outcomes: [results] },
      instances: [{ instanceId, inUse: 0, consecutiveFailures, isListening }],
    }
    w.leader.report(router.session!, [row])
  }
  const fail = async (consecutiveFailures: number, answered: number, isListening = true): Promise<boolean> => {
    const [instanceId] = ids()
    report(w.front, consecutiveFailures, answered, isListening)
    await w.pass(8_000, 500)
    return !ids().includes(instanceId!)
  }
  return { w, seen, ids, fail, report }
}

for (const policy of ['waiter', 'adaptive', 'kpa'] as const)
  t.test(
    `${policy}: the only instance is replaced after five failures in a row, and its successor starts first`,
    async t => {
      const { seen, ids, fail } = await runFailing(t, { 'scaling-policy': policy })
      t.strictSame([await fail(4, 1), await fail(5, 0), ids().length, seen.least], [false, true, 1, 1])
    },
  )

t.test(
  'the only instance is replaced at its limit too, but one of two is not replaced without a comparison',
  async t => {
    for (const [changes, isReplaced] of [
      [{ 'max-instances': 1 }, true],
      [{ 'min-instances': 2 }, false],
    ] as const)
      t.equal(await (await runFailing(t, changes)).fail(5, 1), isReplaced, JSON.stringify(changes))
  },
)

t.test('a successor that fails from its start stays for 30 s', async t => {
  const { w, fail } = await runFailing(t, {})
  t.strictSame([await fail(5, 1), await fail(5, 0)], [true, false])
  await w.pass(20_000)
  t.equal(await fail(6, 0), true)
})

t.test('one router does not get the only instance replaced while it answers another', async t => {
  for (const isListening of [true, false]) {
    const { w, fail, report } = await runFailing(t, { 'single-instance': true })
    const other = w.router('other')
    await w.pass(1_000, 500)
    report(other, 0, 1)
    t.equal(await fail(5, 0, isListening), false)
    await w.pass(30_000)
    report(other, 0, 1)
    t.strictSame([await fail(6, 0, isListening), await fail(7, 0, isListening)], [false, false])
    t.equal(await fail(8, 0, isListening), true, 'an old answer does not count')
  }
})

import type { InstanceLoadRow, OutcomeRow } from '@waiter/protocol'
import type { ServiceDescription } from '@waiter/services'
import t, { type Test } from 'tap'
import { service } from '../support/leader-world.ts'
import { begin } from '../support/scaling-world.ts'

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

const NO_RESULTS = { answered: 0, failed: 0, otherAnswers: 0, overloads: 0, faults: 0, hanging: 0, hangingMs: 0 }
const FAULT = { failed: 1, faults: 1 }

/** Starts a service. `fail` reports a failure of its oldest instance each second, and returns whether that is gone afterwards. */
async function runFailing(t: Test, changes: ServiceDescription) {
  const { w, definition, seen, ids } = await run(t, changes)
  const report = (
    router: typeof w.front,
    results: Partial<OutcomeRow> | undefined,
    load: Partial<InstanceLoadRow> = {},
  ): void => {
    const instanceId = ids()[0]!
    const row = {
      ...{ serviceId: definition.id, outstanding: 0, waiting: 0, total: 1, lastRequestMs: w.clock.wallMs() },
      ...{ finished: 0, failed: 0, latencyCounts: [] },
      outcomes: results ? [{ instanceId, ...NO_RESULTS, isOvertaken: false, ...results }] : [],
      instances: [{ instanceId, inUse: 0, consecutiveFailures: 0, ...load }],
    }
    w.leader.report(router.session!, [row])
  }
  const fail = async (
    seconds: number,
    results: Partial<OutcomeRow> = FAULT,
    load: Partial<InstanceLoadRow> = {},
  ): Promise<boolean> => {
    const instanceId = ids()[0]!
    for (let second = 1; second <= seconds && ids()[0] === instanceId; second++) {
      report(w.front, results, { consecutiveFailures: 4 + second, isListening: true, ...load })
      await w.pass(1_000, 500)
    }
    return !ids().includes(instanceId)
  }
  const messageOf = (id: string) =>
    w.view(definition.id)!.instances.find(({ instanceId }) => instanceId === id)?.message
  report(w.front, { answered: 1 })
  return { w, seen, ids, fail, report, messageOf }
}

for (const policy of ['waiter', 'adaptive', 'kpa'] as const)
  t.test(`${policy}: the only instance is replaced after 10 s of faults, and its successor starts first`, async t => {
    const { seen, ids, fail, messageOf } = await runFailing(t, { 'scaling-policy': policy })
    const old = ids()[0]!
    t.strictSame([await fail(20), ids().length, seen.least], [true, 1, 1])
    t.equal(messageOf(old), 'It is replaced, because it has failed 11 requests in 10 s, and answered none well.')
  })

t.test('the only instance is replaced at its limit too, with the reason', async t => {
  const { ids, fail, messageOf } = await runFailing(t, { 'max-instances': 1 })
  const old = ids()[0]!
  t.equal(await fail(20), true)
  t.match(
    messageOf(old),
    /because it has failed 11 requests in 10 s.* It stops first because the service may have only 1/,
  )
})

t.test('an instance that is replaced for its age ends with that reason', async t => {
  const { w, ids, messageOf } = await runFailing(t, { 'instance-expiry-mins': 1 })
  const old = ids()[0]!
  await w.pass(70_000, 1_000)
  t.equal(messageOf(old), 'It is replaced, because it has reached its instance-expiry-mins of 1.')
})

t.test('one of two instances is not replaced without a comparison', async t => {
  t.equal(await (await runFailing(t, { 'min-instances': 2 })).fail(20), false)
})

t.test('a successor that fails from its start stays for 30 s', async t => {
  const { fail } = await runFailing(t, {})
  t.strictSame([await fail(20), await fail(20), await fail(20)], [true, false, true])
})

t.test('the only instance stays if its failures have Retry-After, or while it may be full', async t => {
  const { fail } = await runFailing(t, { 'single-instance': true })
  t.strictSame([await fail(90, { failed: 1 }), await fail(50, FAULT, { inUse: 1 })], [false, false])
})

t.test('the only instance stays while it answers other routes or another router', async t => {
  const { w, fail, report } = await runFailing(t, { 'single-instance': true })
  const other = w.router('other')
  await w.pass(1_000, 500)
  for (const router of [w.front, other, w.front, other]) {
    t.equal(await fail(9), false)
    report(router, { answered: 1 })
  }
  t.equal(await fail(20), true)
})

t.test('no instance is replaced for refused connections until its health check is refused too', async t => {
  for (const count of [1, 2]) {
    const { w, ids, fail, messageOf } = await runFailing(t, { 'min-instances': count, 'max-instances': count })
    const old = ids()[0]!
    t.equal(await fail(30, { faults: 1 }, { isListening: false }), false)
    const check = { path: '/status', port: 1, status: null, problem: 'refused' } as const
    w.scheduler.setState(old, 'unhealthy', { findings: { check } })
    await w.pass(8_000, 500)
    t.match(messageOf(old), 'because it refuses the connections of requests and of the health check.')
  }
})

t.test('a health check on another port does not speak against refused connections', async t => {
  const { fail } = await runFailing(t, { 'min-instances': 2, ports: 2, 'health-check-port-index': 1 })
  t.equal(await fail(20, { faults: 1 }, { isListening: false }), true)
})

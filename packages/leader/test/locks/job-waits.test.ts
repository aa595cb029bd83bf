import t, { type Test } from 'tap'
import { causesOf, idsOf, Jobs } from '../support/stay-world.ts'
import { beginWithToken } from '../support/token-world.ts'

const SECOND = 1_000
const MINUTE = 60_000
const SINGLE = { 'single-instance': true, 'concurrency-level': 8 }
const KINDS = {
  busy: { keys: { 'busy-check': '/busy' }, name: /the job that GET \/busy reports, for at most 3600 s/ },
  call: { keys: { schedule: [{ cron: '0 0 1 1 *', call: '/job' }] }, name: /the scheduled call POST \/job/ },
}

/** Runs version 1 with a job. */
async function beginJob(t: Test, kind: keyof typeof KINDS, changes: object = {}, settings = {}) {
  const w = await beginWithToken(t, settings)
  const jobs = new Jobs(w)
  const keys = { ...SINGLE, ...KINDS[kind].keys, ...changes }
  await w.write('1', keys)
  await w.visit()
  const old = w.resolve()
  const instanceId = idsOf(w, old.definition)[0]!
  if (kind === 'busy') jobs.running.add(instanceId)
  else {
    w.front.calls.set(old.serviceId, 'POST /job')
    await w.send(1, old.definition)
  }
  const end = async (): Promise<void> => {
    jobs.running.clear()
    w.front.calls.clear()
    await w.answer(old.definition)
    await w.pass(8 * SECOND, SECOND)
  }
  /** Asks for version 2 as a router does whose requests go to version 1. */
  const update = async () => {
    await w.write('2', keys)
    const { definition, reference, serviceId } = w.resolve()
    const rollout = { definition, sourceTokens: reference, predecessorId: old.serviceId, share: 1, withdrawIfBad: true }
    const ask = (): void => w.leader.succeed({ ...rollout, token: 'shop', version: reference[0]?.version ?? '' })
    ask()
    await w.pass(SECOND, 500)
    return { serviceId, ask }
  }
  const isServing = (): boolean => w.front.slots(old.serviceId, instanceId) > 0
  return { w, keys, old, instanceId, end, update, isServing }
}

for (const kind of ['busy', 'call'] as const) {
  t.test(`an old single instance serves until its job has ended, also under a new leader: ${kind}`, async t => {
    const { w, old, end, update, isServing } = await beginJob(t, kind)
    const { serviceId, ask } = await update()
    await w.pass(5 * MINUTE, 5 * SECOND)
    t.ok(isServing())
    t.match(w.view(serviceId)?.summary, { awaitsJob: true, startProgress: KINDS[kind].name })
    t.match(w.leader.status.explain([serviceId])[0]?.status, { state: 'starting', needsAttention: false })
    t.match(causesOf(w, old.definition, 'instance-stays').join(), KINDS[kind].name)
    await w.changeLeader()
    ask()
    await w.pass(20 * SECOND, SECOND)
    t.strictSame([isServing(), w.versions()], [true, ['1']])
    await end()
    t.strictSame([w.versions(), w.view(serviceId)?.summary.awaitsJob], [['2'], false])
  })

  t.test(`a restart of a single instance waits for its job, and the instance serves: ${kind}`, async t => {
    const { w, old, instanceId, end, isServing } = await beginJob(t, kind, { 'scaling-policy': 'waiter' })
    w.leader.instances.signal({ serviceId: old.serviceId, instanceId, kind: 'expire', drainTimeoutMs: 0 })
    await w.pass(5 * MINUTE, 5 * SECOND)
    t.ok(isServing())
    t.match(w.leader.status.explain([old.serviceId])[0]?.status, { reason: KINDS[kind].name, awaitsJob: true })
    await end()
    t.strictSame(
      idsOf(w, old.definition).map(id => id === instanceId),
      [false],
    )
  })

  t.test(`a request that only the new version may answer waits for half of its time-out: ${kind}`, async t => {
    const { w, keys, isServing } = await beginJob(t, kind)
    await w.write('2', keys)
    await w.visit()
    await w.pass(135 * SECOND, SECOND)
    t.ok(isServing())
    await w.pass(20 * SECOND, SECOND)
    t.strictSame(w.versions(), ['2'])
  })
}

t.test('a job that never ends delays an update until the limit of its busy check', async t => {
  const { w, update, isServing } = await beginJob(t, 'busy', { 'busy-check': { path: '/busy', 'max-secs': 600 } })
  await update()
  await w.pass(590 * SECOND, 5 * SECOND)
  t.ok(isServing())
  await w.pass(170 * SECOND, 5 * SECOND)
  t.strictSame(w.versions(), ['2'])
})

t.test('an awaited job outlasts the time for which a superseded version is kept', async t => {
  const keys = { 'fallback-period-secs': 60, 'stale-timeout-mins': 1 }
  const { w, update, end, isServing } = await beginJob(t, 'busy', keys, { drainTimeoutMs: MINUTE })
  await update()
  await w.pass(5 * MINUTE, 5 * SECOND)
  t.strictSame([isServing(), w.versions()], [true, ['1']])
  await end()
  t.strictSame(w.versions(), ['2'])
})

t.test('a kill ends the wait for a job', async t => {
  const { w, old, update } = await beginJob(t, 'busy')
  await update()
  await Promise.all([w.leader.delete(old.serviceId), w.pass(5 * SECOND, 500)])
  t.strictSame(w.versions(), ['2'])
})

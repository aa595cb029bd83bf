import type { ServiceDescription } from '@waiter/services'
import t, { type Test } from 'tap'
import type { LeaderSettings } from '../../src/state/leader-settings.ts'
import { service } from '../support/leader-world.ts'
import { begin, cpus } from '../support/scaling-world.ts'
import { causesOf, idsOf, Jobs } from '../support/stay-world.ts'
import { beginWithToken } from '../support/token-world.ts'

const SECOND = 1_000
const MINUTE = 60_000
const BUSY = 'The instance is busy: it answers GET /busy with 409. It stays for at most 3600 s (busy-check).'

/** Sends one request, which leaves a job behind. */
async function startJob(t: Test, changes: ServiceDescription = {}, settings: Partial<LeaderSettings> = {}) {
  const w = await begin(t, settings)
  const jobs = new Jobs(w)
  const app = service('app', { 'busy-check': '/busy', cpus: 1, ...changes })
  await w.serve(app)
  const [instanceId = ''] = idsOf(w, app)
  jobs.running.add(instanceId)
  return { w, jobs, app, instanceId }
}

for (const changes of [{}, { 'scaling-policy': 'kpa' }, { 'idle-timeout-mins': 1 }] as const)
  t.test(`a busy last instance goes on serving, and stops after its job: ${JSON.stringify(changes)}`, async t => {
    const { w, jobs, app, instanceId } = await startJob(t, changes)
    await w.pass(3 * MINUTE, 5 * SECOND)
    t.strictSame(idsOf(w, app), [instanceId])
    t.equal(w.front.slots(app.id, instanceId), 1)
    t.strictSame(causesOf(w, app, 'instance-stays'), [BUSY])
    t.ok(jobs.questions.length <= 36, 'it is asked every 5 s at most')
    jobs.running.clear()
    await w.pass(6 * SECOND, SECOND)
    t.equal(w.count(app), 0)
    t.strictSame(jobs.questions.slice(-2), ['serving', 'released'])
  })

for (const changes of [{}, { 'idle-timeout-mins': 1 }])
  t.test(`a job that begins just after the answer is not lost: ${JSON.stringify(changes)}`, async t => {
    const { w, jobs, app, instanceId } = await startJob(t, changes)
    jobs.running.clear()
    jobs.meanwhile = () => jobs.running.add(instanceId)
    await w.pass(2 * MINUTE, 5 * SECOND)
    t.strictSame(idsOf(w, app), [instanceId])
    t.equal(w.front.slots(app.id, instanceId), 0)
    t.equal(w.leader.status.explain([app.id])[0]?.status.state, 'running')
    await w.send(1, app)
    await w.pass(200)
    t.equal(w.front.inUse(app.id, instanceId), 1, 'a request brings the instance back')
  })

t.test('the limit stops a busy instance, and begins anew with each request', async t => {
  const { w, app } = await startJob(t, { 'busy-check': { path: '/busy', 'max-secs': 300 }, 'idle-timeout-mins': 1 })
  await w.pass(4 * MINUTE, 10 * SECOND)
  await w.serve(app)
  await w.pass(5 * MINUTE, 10 * SECOND)
  t.equal(w.count(app), 1)
  await w.pass(80 * SECOND, 10 * SECOND)
  t.equal(w.count(app), 0)
  t.strictSame(causesOf(w, app, 'service-stopped'), [
    'No request for 1 minute. The instance was still busy after 300 s, the limit of busy-check.',
  ])
})

t.test('surplus instances are asked only after their release, and each stops after its own job', async t => {
  const { w, jobs, app } = await startJob(t, { 'min-instances': 1 }, { drainTimeoutMs: MINUTE })
  await w.send(3, app)
  await w.pass(10 * SECOND, SECOND)
  for (const id of idsOf(w, app)) jobs.running.add(id)
  await w.answer(app)
  await w.pass(3 * MINUTE, 5 * SECOND)
  t.equal(w.count(app), 3)
  t.strictSame([...new Set(jobs.questions)], ['released'])
  jobs.running.delete(idsOf(w, app)[2]!)
  await w.pass(6 * SECOND, SECOND)
  t.equal(w.count(app), 2)
})

t.test('a new leader asks again before it stops anything', async t => {
  const { w, jobs, app } = await startJob(t)
  await w.pass(30 * SECOND, 5 * SECOND)
  await w.changeLeader()
  await w.pass(MINUTE, 5 * SECOND)
  t.equal(w.count(app), 1)
  jobs.running.clear()
  await w.pass(6 * SECOND, SECOND)
  t.equal(w.count(app), 0)
})

t.test('a user stops a busy instance or its service without a question', async t => {
  const { w, jobs, app, instanceId } = await startJob(t, { 'min-instances': 1 })
  w.leader.instances.signal({ serviceId: app.id, instanceId, kind: 'soft-kill', drainTimeoutMs: 0 })
  await w.pass(SECOND)
  t.notOk(idsOf(w, app).includes(instanceId))
  void w.leader.delete(app.id)
  await w.quiesce()
  t.strictSame([w.count(app), jobs.questions], [0, []])
})

for (const max of [1, 2])
  t.test(`an expired instance finishes its job, with max-instances ${max}`, async t => {
    const { w, jobs, app, instanceId } = await startJob(t, { 'min-instances': 1, 'max-instances': max })
    w.leader.instances.signal({ serviceId: app.id, instanceId, kind: 'expire', drainTimeoutMs: 0 })
    await w.pass(2 * MINUTE, 5 * SECOND)
    t.strictSame([idsOf(w, app)[0], w.count(app)], [instanceId, max])
    await w.send(1, app)
    await w.pass(70 * SECOND, 5 * SECOND)
    t.equal(w.front.waiting, 0)
    t.equal(idsOf(w, app).includes(instanceId), max === 2, 'only a request that waits for the room ends the job')
    jobs.running.clear()
    await w.pass(6 * SECOND, SECOND)
    t.notOk(idsOf(w, app).includes(instanceId))
  })

t.test('in a full cluster a job keeps its room until the drain times out', async t => {
  const capacity = { capacity: cpus(1), quotas: new Map() }
  const { w, app } = await startJob(t, {}, { capacity, drainTimeoutMs: 2 * MINUTE })
  await w.pass(30 * SECOND, 5 * SECOND)
  const other = service('other', { cpus: 1 })
  await w.send(1, other)
  await w.pass(110 * SECOND, 2 * SECOND)
  t.strictSame([w.count(app), w.count(other)], [1, 0])
  await w.pass(2 * MINUTE, 2 * SECOND)
  t.strictSame([w.count(app), w.count(other)], [0, 1])
})

t.test('a superseded version finishes its job', async t => {
  const w = await beginWithToken(t)
  const jobs = new Jobs(w)
  const keys = { 'busy-check': '/busy', 'fallback-period-secs': 1, 'stale-timeout-mins': 1 }
  await w.write('1', keys)
  await w.visit()
  jobs.running.add(idsOf(w, w.resolve().definition)[0]!)
  await w.write('2', keys)
  await w.visit()
  await w.pass(5 * MINUTE, 10 * SECOND)
  t.strictSame(w.versions(), ['1'])
  jobs.running.clear()
  await w.pass(6 * SECOND, SECOND)
  t.strictSame(w.versions(), [])
})

for (const changes of [{}, { 'scaling-policy': 'kpa' }, { 'idle-timeout-mins': 1 }] as const)
  t.test(`keep-warm-secs keeps one instance, also under a new leader: ${JSON.stringify(changes)}`, async t => {
    const w = await begin(t)
    const app = service('app', { 'keep-warm-secs': 600, ...changes })
    await w.serve(app)
    await w.pass(5 * MINUTE, 30 * SECOND)
    await w.changeLeader()
    await w.pass(5 * MINUTE, 30 * SECOND)
    await w.serve(app)
    await w.pass(599 * SECOND, 30 * SECOND)
    t.strictSame([w.count(app), w.scheduler.count('kill')], [1, 0])
    t.strictSame(causesOf(w, app, 'instance-stays'), [
      'The last instance stays for 600 s after the last request (keep-warm-secs).',
    ])
    await w.pass(2 * SECOND, SECOND)
    t.equal(w.count(app), 0)
  })

t.test('an idle last instance that expires is replaced if it is kept warm, and finishes its job', async t => {
  for (const changes of [{}, { 'keep-warm-secs': 600 }]) {
    const { w, jobs, app, instanceId } = await startJob(t, changes)
    await w.pass(MINUTE, 10 * SECOND)
    w.leader.instances.signal({ serviceId: app.id, instanceId, kind: 'expire', drainTimeoutMs: 0 })
    await w.pass(10 * SECOND, SECOND)
    t.strictSame([idsOf(w, app)[0], w.front.slots(app.id, instanceId)], [instanceId, 0])
    jobs.running.clear()
    await w.pass(6 * SECOND, SECOND)
    t.strictSame([idsOf(w, app).includes(instanceId), w.count(app)], [false, 'keep-warm-secs' in changes ? 1 : 0])
  }
})

t.test('keep-warm-secs keeps no further instance, and gives way in a full cluster', async t => {
  const w = await begin(t, { capacity: { capacity: cpus(3), quotas: new Map() } })
  const [app, other] = [service('app', { 'keep-warm-secs': 3_600, cpus: 1 }), service('other', { cpus: 3 })]
  await w.send(3, app)
  await w.pass(10 * SECOND, SECOND)
  t.equal(w.count(app), 3)
  await w.answer(app)
  await w.pass(5 * MINUTE, 10 * SECOND)
  t.equal(w.count(app), 1)
  await w.send(1, other)
  await w.pass(3 * SECOND, 500)
  t.strictSame([w.count(app), w.count(other)], [0, 1])
})

import { FAILURE_KINDS } from '@waiter/services'
import t from 'tap'
import { service } from '../support/leader-world.ts'
import { begin, type World } from '../support/scaling-world.ts'

const MINUTE = 60_000
const model = service('model', { 'concurrency-level': 2 })

async function send(w: World, count: number): Promise<void> {
  for (let sent = 0; sent < count; sent++) w.front.visit(model, 'POST /predict')
  w.front.reportVisits(model)
  await w.pass(200)
  w.front.reportVisits(model)
}

async function serve(w: World, ms: number): Promise<void> {
  await send(w, 1)
  await w.pass(ms, 1_000)
  w.front.endVisit(model, w.front.routesOf(model).running[0]!, true)
  w.front.reportVisits(model)
  await w.pass(1_000)
}

t.test(
  'a slow first answer is a phase of its cold start, and keeps the instance once a quick one has followed',
  async t => {
    const w = await begin(t)
    await serve(w, 8_000)
    const { phases, 'total-ms': totalMs } = w.leader.status.explain([model.id])[0]!.coldStarts[0]!
    t.strictSame([phases.at(-1)?.phase, Math.round(totalMs / 1_000)], ['first-answer', 8])
    await serve(w, 0)
    await w.pass(100_000, 5_000)
    t.equal(w.count(model), 1)
    await w.pass(MINUTE, 5_000)
    t.equal(w.count(model), 0)
  },
)

t.test('a service whose answers are all slow stays no longer', async t => {
  const w = await begin(t)
  await serve(w, 8_000)
  await serve(w, 8_000)
  await w.pass(20_000, 1_000)
  t.equal(w.count(model), 0)
})

t.test('a new leader knows the warm-up, and starts no copy until it is overdue', async t => {
  const w = await begin(t)
  await serve(w, 8_000)
  await serve(w, 0)
  await w.pass(5 * MINUTE, 5_000)
  await w.changeLeader()
  await w.pass(MINUTE, 5_000)
  t.equal(w.count(model), 0)
  await send(w, 1)
  await send(w, 9)
  await w.pass(12_000, 1_000)
  t.equal(w.count(model), 1)
  await w.pass(8_000, 1_000)
  t.ok(w.count(model) > 1)
})

t.test('the status counts the requests that were lost during a warm-up towards the cold start', async t => {
  const w = await begin(t)
  await send(w, 1)
  await w.pass(6_000, 1_000)
  const failureCounts = FAILURE_KINDS.map(kind => (kind === 'left-queue' ? 30 : 0))
  const known = w.front.services.get(model.id)!
  known.traffic = Object.assign({ failureCounts }, known.traffic)
  w.front.reportVisits(model)
  await w.pass(2_000, 1_000)
  w.front.endVisit(model, w.front.routesOf(model).running[0]!, true)
  w.front.reportVisits(model)
  await w.pass(1_000)
  await serve(w, 0)
  t.match(w.leader.status.explain([model.id])[0]!.status.reason, /^Requests had to wait for a cold start\..* 30 lost/)
})

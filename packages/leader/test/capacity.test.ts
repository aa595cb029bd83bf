import type { WorkRow } from '@waiter/protocol'
import { type ServiceDescription, tokenEtag } from '@waiter/services'
import t, { type Test } from 'tap'
import { ServiceLoads } from '../src/services/service-loads.ts'
import { BottleneckWorld, Clients } from './support/bottleneck-world.ts'
import { service } from './support/leader-world.ts'
import { begin, NEW_TOKEN } from './support/scaling-world.ts'

const NO_WORK: WorkRow = {
  pending: 0,
  pendingMs: 0,
  answers: 0,
  answerMs: 0,
  answerSquares: 0,
  lagMs: 0,
  left: 0,
  dropped: 0,
}

/** @param work undefined for a router of 0.3.0 */
function report(loads: ServiceLoads, routerId: string, atMs: number, work?: Partial<WorkRow>, isFirst = false): void {
  const counts = { outstanding: work?.pending ?? 0, waiting: 0, total: 0, finished: 0, failed: 0, lastRequestMs: 0 }
  const row = { ...counts, latencyCounts: [], instances: [], isFirst, work: work && { ...NO_WORK, ...work } }
  loads.set(routerId, row, { nowMs: () => atMs, wallMs: () => atMs })
}

t.test('the work of all routers is added up, and a later report corrects the estimate between reports', async t => {
  const loads = new ServiceLoads()
  report(loads, 'a', 0, { pending: 4 }, true)
  report(loads, 'b', 0, { pending: 2 }, true)
  t.hasStrict(loads.work.take(0, 1_000), { answers: 0, pendingSeconds: 6 })
  report(loads, 'a', 2_000, { pending: 1, pendingMs: 5_000, answers: 3, answerMs: 3_000, answerSquares: 3e6 })
  report(loads, 'b', 2_000, { pending: 2, pendingMs: 4_000, dropped: 1, lagMs: 500 })
  const work = { arrivals: 7, answers: 3, answerSeconds: 3, answerSquares: 3, left: 0, dropped: 1, pendingSeconds: 3 }
  t.strictSame([loads.work.take(7, 2_000), loads.work.pending], [{ ...work, lagSeconds: 0.5 }, 3])
})

t.test('totals from the time of another leader are only a baseline', async t => {
  const loads = new ServiceLoads()
  report(loads, 'a', 0, { pending: 5, pendingMs: 1e9, answers: 1e6, answerMs: 1e8, dropped: 500 })
  report(loads, 'a', 1_000, {
    pending: 5,
    pendingMs: 1e9 + 5_000,
    answers: 1e6 + 50,
    answerMs: 1e8 + 5_000,
    dropped: 500,
  })
  t.hasStrict(loads.work.take(0, 1_000), { answers: 50, answerSeconds: 5, dropped: 0, pendingSeconds: 5 })
})

t.test('totals that begin again count from zero, and a router that has gone has no pending requests', async t => {
  const loads = new ServiceLoads()
  report(loads, 'a', 0, { answers: 100, answerMs: 1_000 })
  report(loads, 'a', 1_000, { pending: 8, answers: 2, answerMs: 500 }, true)
  t.hasStrict(loads.work.take(0, 1_000), { answers: 2, answerSeconds: 0.5 })
  loads.drop('a', 1_500)
  t.strictSame([loads.work.take(0, 9_000).pendingSeconds, loads.work.pending], [4, 0])
})

t.test('the work is known only while every router reports its own', async t => {
  const loads = new ServiceLoads()
  const steps = [
    () => report(loads, 'new', 0, {}),
    () => report(loads, 'old', 0),
    () => report(loads, 'old', 1),
    () => loads.drop('new', 2),
    () => loads.drop('old', 3),
  ]
  const known = steps.map(step => {
    step()
    return loads.isWorkKnown
  })
  t.strictSame(known, [true, false, false, false, true])
})

const CLIENTS = 400
const LEVEL = 40
const TUNED = { 'auto-tune': true, 'concurrency-level': LEVEL }
/** With this size, requests wait even if every instance gets all its slots. */
const PAIR = { ...TUNED, 'min-instances': 2, 'max-instances': 2 }

/** Overloads a service until the leader has learned its limit. */
async function overload(t: Test, changes: ServiceDescription): Promise<BottleneckWorld> {
  const w = await begin(t, {}, NEW_TOKEN, new BottleneckWorld())
  w.clients = new Clients(w.front, service('app', changes), CLIENTS)
  await requireLimited(t, w)
  return w
}

/** Lets time pass under load. By then the service must get fewer slots than `concurrency-level` allows. */
async function requireLimited(t: Test, w: BottleneckWorld): Promise<void> {
  await w.load(30_000)
  t.ok(w.slots() > 0 && w.slots() < LEVEL * w.count(), `${w.count()} instances with ${w.slots()} slots`)
}

t.test('a new leader stops none of the instances that it finds', async t => {
  const w = await overload(t, TUNED)
  const found = w.count()
  await w.changeLeader()
  t.ok(found > 1)
  t.equal(await w.load(4_000), found)
})

t.test('a new leader measures by itself, and limits an overload that goes on', async t => {
  const w = await overload(t, PAIR)
  await w.changeLeader()
  await requireLimited(t, w)
})

t.test('the limit holds when a router restarts and its clients come back', async t => {
  const w = await overload(t, PAIR)
  const { sourceTokens } = w.front
  w.front.crash()
  w.front = Object.assign(w.router('restarted'), { sourceTokens })
  w.clients = new Clients(w.front, w.clients.definition, CLIENTS)
  await requireLimited(t, w)
})

t.test('a service gets all its slots while a router of 0.3.0 reports on it', async t => {
  const w = await overload(t, PAIR)
  const old = Object.assign(w.router('old'), { sourceTokens: w.front.sourceTokens })
  old.request(w.clients.definition)
  await w.load(5_000)
  t.equal(w.slots(), 2 * LEVEL)
  old.crash()
  await w.load(10_000)
  await requireLimited(t, w)
})

/** Begins the rollout of a version whose instances do not become healthy yet. */
async function update(w: BottleneckWorld, changes: ServiceDescription) {
  const stored = (await w.store.get('tokens/app'))!
  const previous = JSON.parse(stored.value)
  const latest = { ...previous, version: '2', 'last-update-time': w.clock.wallMs(), previous }
  await w.store.compareAndSet('tokens/app', stored.version, JSON.stringify(latest))
  const [definition, version] = [service('next', changes), tokenEtag(latest)]
  const rollout = { predecessorId: w.clients.definition.id, share: 1, withdrawIfBad: true, token: 'app', version }
  w.scheduler.isHealthyAtOnce = false
  w.leader.succeed({ ...rollout, definition, sourceTokens: [{ token: 'app', version }] })
  await w.load(2_000)
  return definition
}

t.test('a version with a lower level gets no instances for the slots that auto-tune has not given', async t => {
  const w = await overload(t, TUNED)
  const definition = await update(w, { ...TUNED, 'concurrency-level': 1 })
  const [{ wanted }] = w.view(definition.id).summary.successions
  t.ok(wanted >= w.count() && wanted <= 2 * w.slots(), `${wanted} instances after ${w.count()} with ${w.slots()} slots`)
})

t.test('a new version under load begins with the size and the limit of the one that it replaces', async t => {
  const w = await overload(t, TUNED)
  const definition = await update(w, TUNED)
  t.ok(w.count(definition) < CLIENTS / LEVEL, 'the queue alone would call for more instances')
  for (const { instanceId } of w.scheduler.running(definition.id)) w.scheduler.setState(instanceId, 'healthy')
  await w.load(500)
  t.match(w.view(definition.id)?.summary.successions, [{ kind: 'ready' }])
  const slots = w.slots(definition)
  t.ok(slots > 0 && slots <= 2 * w.slots(), `${slots} slots after ${w.slots()}`)
})

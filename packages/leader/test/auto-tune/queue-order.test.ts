import type { ServiceDefinition, ServiceDescription } from '@waiter/services'
import { explainLevel } from '@waiter/status'
import t, { type Test } from 'tap'
import { BottleneckWorld, Clients } from '../support/bottleneck-world.ts'
import { service } from '../support/leader-world.ts'
import type { ModelRouter } from '../support/model-router.ts'
import { begin } from '../support/scaling-world.ts'

const WORK = { pending: 0, dropped: 0, answers: 0, answerMs: 0, lagMs: 0 }

/** Sends a request, with a report that so many clients have given up at this router in all. */
function reportLeft(router: ModelRouter, definition: ServiceDefinition, left: number): void {
  const known = router.services.get(definition.id)!
  known.traffic = { ...known.traffic, work: { ...WORK, left } }
  router.request(definition)
}

/** Starts a service with one slot, for which requests wait at two routers. Three clients then give up at each. */
async function overload(t: Test, changes: ServiceDescription, isHealthy = true) {
  const w = await begin(t)
  w.scheduler.isHealthyAtOnce = isHealthy
  const tuned = service('tuned', { 'auto-tune': true, 'max-instances': 1, ...changes })
  const routers = [w.front, w.router('b')]
  routers[1]!.sourceTokens = w.front.sourceTokens
  for (const router of routers) router.request(tuned)
  const report = async (left: number, at = routers): Promise<unknown[]> => {
    for (const router of at) reportLeft(router, tuned, left)
    await w.quiesce()
    return routers.map(router => router.isNewestFirst.get(tuned.id))
  }
  await report(0)
  return { w, tuned, routers, report, afterOne: await report(3, [w.front]), afterBoth: await report(3) }
}

t.test('the leader adds up the clients that give up, tells all routers, and ends that without a report', async t => {
  const { w, tuned, routers, afterOne, afterBoth } = await overload(t, {})
  t.strictSame([afterOne, afterBoth].flat(), [false, false, true, true])
  t.equal(explainLevel(w.leader.status.explain([tuned.id])[0]).order?.cause, 'clients-leave')
  await w.pass(30_000)
  t.equal(w.front.isNewestFirst.get(tuned.id), true, 'the queue has not emptied')
  await w.pass(32_000)
  t.strictSame(
    routers.map(router => router.isNewestFirst.get(tuned.id)),
    [false, false],
  )
})

t.test('only adaptive with auto-tune changes the order, and not where a header names sessions', async t => {
  const rows: readonly (readonly [ServiceDescription, boolean])[] = [
    [{ 'auto-tune': false }, false],
    [{ 'scaling-policy': 'kpa' }, false],
    [{ affinity: 'header:x-session' }, false],
    [{ affinity: 'cookie' }, true],
  ]
  for (const [changes, expected] of rows)
    t.strictSame((await overload(t, changes)).afterBoth, [expected, expected], JSON.stringify(changes))
  t.strictSame((await overload(t, {}, false)).afterBoth, [true, true], 'the first instance still starts')
})

t.test('a new leader counts only the clients that give up under it', async t => {
  const { w, report } = await overload(t, {})
  await w.changeLeader()
  t.equal((await report(6, [w.front]))[0], false)
  t.equal((await report(12, [w.front]))[0], true)
})

/** Gives a service with four slots twice as many requests as it answers, at two routers. No client leaves. */
async function grow(t: Test, changes: ServiceDescription) {
  const w = await begin(t, {}, undefined, new BottleneckWorld())
  const tuned = service('tuned', { 'auto-tune': true, 'max-instances': 1, 'concurrency-level': 4, ...changes })
  const routers = [w.front, w.router('b')]
  routers[1]!.sourceTokens = w.front.sourceTokens
  const all = routers.map(router => Object.assign(new Clients(router, tuned, 1), { answersPerStep: 1 }))
  Object.assign(w, { clients: all[0], others: all.slice(1) })
  const seen = new Set<unknown>()
  w.afterStep = () => {
    for (const clients of all) clients.count += 2
    seen.add(routers.every(router => router.isNewestFirst.get(tuned.id)))
  }
  await w.load(15_000)
  const cause = () => explainLevel(w.leader.status.explain([tuned.id])[0]).order?.cause
  return { w, tuned, cause, wasNewestFirst: seen.has(true) }
}

t.test('a queue that only grows lets new requests overtake at all routers, until it stops growing', async t => {
  const { w, tuned, cause, wasNewestFirst } = await grow(t, {})
  t.strictSame([wasNewestFirst, cause()], [true, 'queue-grows'])
  w.afterStep = () => undefined
  await w.load(4_000)
  t.equal(w.front.isNewestFirst.get(tuned.id), false)
})

t.test('a growing queue keeps its order without auto-tune, and where a header names sessions', async t => {
  for (const changes of [{ 'auto-tune': false }, { affinity: 'header:x-session' }]) {
    const { cause, wasNewestFirst } = await grow(t, changes)
    t.strictSame([wasNewestFirst, cause()], [false, undefined], JSON.stringify(changes))
  }
})

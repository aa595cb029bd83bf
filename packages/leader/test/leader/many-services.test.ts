import { STORE_PREFIXES } from '@waiter/services'
import t, { type Test } from 'tap'
import { MANY_SERVICES } from '../../src/state/common-beat.ts'
import { service } from '../support/leader-world.ts'
import { beginWithToken, type TokenWorld } from '../support/token-world.ts'

const SECOND = 1_000
const MINUTE = 60_000
const BRIEF = { 'idle-timeout-mins': 1 }

/** Returns a leader with the token `shop` and other services, whose clock is at a full second. */
async function beginWith(t: Test, others: number): Promise<TokenWorld> {
  const w = await beginWithToken(t)
  await w.write('1')
  for (let at = 0; at < others; at++) await w.serve(service(`other${at}`))
  await w.pass(11 * MINUTE)
  await w.pass(SECOND - (w.clock.nowMs() % SECOND))
  return w
}

/** The list gets the time from now of each write below the prefix. */
function noteWrites(w: TokenWorld, prefix: string): readonly number[] {
  const [times, fromMs] = [[] as number[], w.clock.nowMs()]
  w.beforeWrite = key => key.startsWith(prefix) && times.push(w.clock.nowMs() - fromMs)
  return times
}

async function readTokens(w: TokenWorld, serviceId: string): Promise<readonly string[] | undefined> {
  const entry = await w.store.get(STORE_PREFIXES.services + serviceId)
  return entry && JSON.parse(entry.value)['source-tokens'].map(([source]: [{ token: string }]) => source.token)
}

for (const [others, keys, expected] of [
  [MANY_SERVICES, {}, [1_000, 1_000, 1_000]],
  [MANY_SERVICES, { 'min-instances': 1, 'idle-timeout-mins': 0 }, [0, 200, 400]],
  [0, {}, [0, 200, 400]],
] as const)
  t.test(`among ${others} others, services with ${JSON.stringify(keys)} are stored at ${expected} ms`, async t => {
    const w = await beginWith(t, others)
    const times = noteWrites(w, STORE_PREFIXES.services)
    for (const name of ['a', 'b', 'c']) await w.serve(service(name, keys))
    t.equal(w.front.served, others + 3, 'no request waits for a write')
    await w.pass(SECOND)
    t.strictSame(times, expected)
  })

t.test('the records of idle services are removed together, but that of a killed one at once', async t => {
  const w = await beginWith(t, MANY_SERVICES)
  const killed = service('killed')
  for (const one of [service('a', BRIEF), service('b', BRIEF), killed]) await w.serve(one)
  await w.pass(1_400)
  const times = noteWrites(w, STORE_PREFIXES.services)
  void w.leader.delete(killed.id)
  await w.quiesce()
  t.strictSame(times, [0])
  await w.pass(MINUTE, 100)
  t.strictSame(times, [0, 59_000, 59_000])
})

t.test('a record that a leader has not written yet is written by the next one', async t => {
  const w = await beginWith(t, MANY_SERVICES)
  await w.visit()
  await w.changeLeader()
  const { serviceId, reference } = w.resolve()
  t.equal(await readTokens(w, serviceId), undefined)
  w.leader.reference([{ serviceId, sourceTokens: reference }])
  await w.pass(SECOND)
  t.strictSame(await readTokens(w, serviceId), ['shop'])
})

t.test('that holds even if the router names the token before the scheduler has listed the service', async t => {
  const w = await beginWith(t, MANY_SERVICES)
  await w.visit()
  await w.stop()
  const { serviceId, reference } = w.resolve()
  const started = w.start()
  w.leader.reference([{ serviceId, sourceTokens: reference }])
  t.equal(w.view(serviceId), undefined)
  await started
  await w.pass(SECOND)
  t.strictSame(await readTokens(w, serviceId), ['shop'])
})

t.test('a takeover is stored at once, and a further service of a settled version at the full second', async t => {
  const w = await beginWith(t, MANY_SERVICES)
  await w.write('2', { 'run-as-user': '*' })
  const takeover = noteWrites(w, STORE_PREFIXES.rollouts)
  await w.visit(w.resolve('alice', { 'run-as-user': 'alice', 'permitted-user': 'alice' }))
  t.strictSame(takeover, [0])
  await w.pass(11 * MINUTE + 800)
  const further = noteWrites(w, STORE_PREFIXES.rollouts)
  await w.visit(w.resolve('bob', { 'run-as-user': 'bob', 'permitted-user': 'bob' }))
  await w.pass(SECOND)
  t.strictSame(further, [SECOND])
})

for (const others of [0, MANY_SERVICES])
  t.test(`among ${others} others, a router without requests gets a starting service when it needs it`, async t => {
    const w = await beginWith(t, others)
    const [asking, silent] = [w.router('asking'), w.router('silent')]
    await w.pass(SECOND)
    w.scheduler.isHealthyAtOnce = false
    const slow = service('slow', { 'concurrency-level': 30 })
    await w.send(1, slow)
    t.equal(silent.startTroubles.has(slow.id), others === 0, 'at once only among few services')
    asking.request(slow)
    await w.quiesce()
    t.equal(asking.startTroubles.has(slow.id), true, 'at once for a request')
    await w.pass(500)
    t.equal(silent.startTroubles.has(slow.id), true, 'within half a second anyway')
    w.scheduler.setState(w.scheduler.running(slow.id)[0]!.instanceId, 'healthy')
    await w.quiesce()
    t.strictSame([w.front.waiting, asking.waiting], [0, 0])
  })

import { STORE_PREFIXES } from '@waiter/services'
import { storeUnavailable } from '@waiter/store'
import t, { type Test } from 'tap'
import { beginWithToken, type TokenWorld } from '../support/token-world.ts'

const SECOND = 1_000
const KEPT = { 'min-instances': 1, 'idle-timeout-mins': 0 }

/** Makes the writes of service records fail, until the returned function is called. */
function failWrites(w: TokenWorld): () => void {
  const { compareAndSet } = w.store
  w.store.compareAndSet = async (key, ...rest) => {
    if (key.startsWith(STORE_PREFIXES.services)) throw storeUnavailable('There is no majority.')
    return await compareAndSet(key, ...rest)
  }
  return () => Object.assign(w.store, { compareAndSet })
}

/** Kills the token's service. The list gets the outcome. */
function kill(w: TokenWorld): readonly unknown[] {
  const outcome: unknown[] = []
  w.leader.delete(w.resolve().serviceId).then(
    isDeleted => outcome.push(isDeleted),
    error => outcome.push(error.code),
  )
  return outcome
}

async function beginRunning(t: Test, keys: object): Promise<TokenWorld> {
  const w = await beginWithToken(t)
  await w.write('1', keys)
  await w.visit()
  return w
}

t.test('a kill succeeds only when it is stored, and then outlasts a reboot', async t => {
  const w = await beginRunning(t, { 'always-on': true })
  const recover = failWrites(w)
  const outcome = kill(w)
  await w.pass(30 * SECOND, 5 * SECOND)
  t.strictSame([w.versions(), outcome], [[], []])
  recover()
  await w.pass(3 * SECOND, SECOND)
  t.strictSame(outcome, [true])
  await w.reboot()
  t.strictSame(w.versions(), [])
})

t.test('a kill fails if the leader is deposed before it is stored', async t => {
  const w = await beginRunning(t, { 'always-on': true })
  failWrites(w)
  const outcome = kill(w)
  await w.pass(10 * SECOND, 5 * SECOND)
  await w.changeLeader()
  t.strictSame(outcome, ['WTR_NOT_LEADER'])
})

t.test('the record that restarts a service after a reboot is stored although the first attempts fail', async t => {
  const w = await beginWithToken(t)
  const recover = failWrites(w)
  await w.write('1', KEPT)
  await w.visit()
  await w.pass(10 * SECOND, 5 * SECOND)
  recover()
  await w.pass(3 * SECOND, SECOND)
  await w.reboot()
  t.strictSame(w.versions(), ['1'])
})

t.test('a deposed leader cannot remove the record that its successor has written', async t => {
  const w = await beginRunning(t, {})
  const key = STORE_PREFIXES.services + w.resolve().serviceId
  const paused = Promise.withResolvers<void>()
  w.beforeWrite = () => paused.promise
  const former = w.leader
  t.teardown(() => former.stop())
  const outcome = kill(w)
  await w.pass(10 * SECOND, 5 * SECOND)
  t.strictSame([w.versions(), outcome], [[], []], 'the removal is under way')
  // The former leader does not learn of the election, and keeps trying.
  w.beforeWrite = undefined
  w.front.crash()
  w.scheduler.endWatches()
  await w.start()
  w.front = w.router('next')
  await w.pass(12 * SECOND, 4 * SECOND)
  await w.visit()
  const written = await w.store.get(key)
  t.match(written?.value, '"token":"shop"')
  paused.resolve()
  await w.pass(10 * SECOND, 5 * SECOND)
  t.strictSame([await w.store.get(key), outcome], [written, []])
})

for (const [name, keys] of Object.entries({ 'may stop': {}, 'keeps running': KEPT })) {
  t.test(`a reboot leaves no record of a service that ${name}, once its token is deleted`, async t => {
    const w = await beginRunning(t, keys)
    const key = STORE_PREFIXES.services + w.resolve().serviceId
    t.ok(await w.store.get(key))
    await w.reboot(() => w.write('2', { ...keys, deleted: true }))
    t.equal(await w.store.get(key), undefined)
  })
}

for (const [name, change] of Object.entries({ updated: {}, deleted: { deleted: true } })) {
  t.test(`the record of a service that ended with a reboot stays until its token is ${name}`, async t => {
    const w = await beginRunning(t, {})
    const key = STORE_PREFIXES.services + w.resolve().serviceId
    await w.reboot()
    await w.pass(60 * SECOND, 5 * SECOND)
    t.ok(await w.store.get(key))
    await w.write('2', change)
    await w.pass(10 * SECOND, 5 * SECOND)
    t.equal(await w.store.get(key), undefined)
  })
}

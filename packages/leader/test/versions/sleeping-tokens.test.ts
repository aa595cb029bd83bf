import t from 'tap'
import { RELEASE_AFTER_MS } from '../../src/versions/sleeping-tokens.ts'
import { beginWithToken } from '../support/token-world.ts'

const MINUTE = 60_000

t.test('a token is parsed anew after its service has scaled to zero, and the service wakes as before', async t => {
  const w = await beginWithToken(t)
  await w.write('1')
  await w.pass(11 * MINUTE)
  await w.visit()
  const parsed = w.leader.tokens.findLive('shop')
  await w.pass(5 * MINUTE, RELEASE_AFTER_MS)
  t.equal(w.view(w.resolve().serviceId)?.summary.requested, 0)
  t.not(w.leader.tokens.findLive('shop'), parsed)
  t.strictSame(w.leader.tokens.findLive('shop'), parsed)
  await w.visit()
  t.strictSame(w.versions(), ['1'])
})

t.test('the leader remembers that a recent token has served, although its service sleeps', async t => {
  const w = await beginWithToken(t)
  await w.write('1')
  await w.visit()
  await w.pass(5 * MINUTE, RELEASE_AFTER_MS)
  t.strictSame(w.versions(), [])
  t.strictSame(w.leader.tokens.findRollout('shop')?.takeover?.serviceIds, [w.resolve().serviceId])
})

t.test('a token stays parsed while its service runs, but not after a read that follows the deletion', async t => {
  const w = await beginWithToken(t)
  await w.write('1', { 'idle-timeout-mins': 20 })
  await w.visit()
  const parsed = w.leader.tokens.findLive('shop')
  await w.pass(19 * MINUTE)
  t.equal(w.leader.tokens.findLive('shop'), parsed)
  await w.pass(MINUTE + 1_000, 1_000)
  t.equal(w.view(w.resolve().serviceId), undefined)
  const late = w.leader.tokens.findLive('shop')
  await w.pass(RELEASE_AFTER_MS)
  t.not(w.leader.tokens.findLive('shop'), late)
})

t.test('a sleeping service is reviewed if a snapshot restores only the rollout record of its token', async t => {
  const w = await beginWithToken(t)
  await w.write('1')
  await w.pass(11 * MINUTE)
  await w.visit()
  const record = JSON.stringify(w.leader.tokens.findRollout('shop'))
  await w.pass(5 * MINUTE, RELEASE_AFTER_MS)
  const parsed = w.leader.tokens.findLive('shop')
  await w.store.compareAndSet('rollouts/shop', (await w.store.get('rollouts/shop'))?.version ?? 0, record)
  await w.pass(2 * RELEASE_AFTER_MS, 1_000)
  t.not(w.leader.tokens.findLive('shop'), parsed, 'only a review frees the token again')
})

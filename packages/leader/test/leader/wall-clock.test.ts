/** What a leader decides does not depend on the wall clock, in whichever direction somebody sets it. */
import t, { type Test } from 'tap'
import { LeaderWorld, service } from '../support/leader-world.ts'
import { beginWithToken } from '../support/token-world.ts'

const MINUTE = 60_000
const hello = service('hello', { 'scale-up-factor': 0.9, 'idle-timeout-mins': 30 })

async function serving(t: Test) {
  const w = new LeaderWorld()
  await w.start()
  t.teardown(() => w.stop())
  const router = w.router('a')
  router.request(hello)
  await w.pass(10_000)
  return { w, router, instanceId: w.scheduler.running(hello.id)[0]?.instanceId ?? '' }
}

for (const [sentence, byMs] of [
  ['set back by an hour', -60 * MINUTE],
  ['set ahead by two hours', 120 * MINUTE],
] as const)
  t.test(sentence, async t => {
    await t.test('more requests start more instances', async t => {
      const { w, router } = await serving(t)
      w.clock.setWallClock(byMs)
      for (let count = 0; count < 9; count++) router.request(hello)
      await w.pass(20_000)
      t.ok(w.scheduler.running(hello.id).length >= 9, `${w.scheduler.running(hello.id).length}`)
    })

    await t.test('a service that can no longer start reports why', async t => {
      const { w, instanceId } = await serving(t)
      w.clock.setWallClock(byMs)
      w.scheduler.startFailure = { exitCode: 3, message: 'Exited with code 3' }
      w.scheduler.setState(instanceId, 'failed')
      await w.quiesce()
      w.scheduler.retry(hello.id)
      w.scheduler.retry(hello.id)
      await w.quiesce()
      t.match(w.view(hello.id)?.summary.problem, { key: 'bad-startup-command' })
    })

    await t.test('the idle timeout is unaffected', async t => {
      const { w, router, instanceId } = await serving(t)
      router.finish(hello.id, instanceId)
      await w.pass(20 * MINUTE, MINUTE)
      w.clock.setWallClock(byMs)
      await w.pass(9 * MINUTE, MINUTE)
      t.equal(w.scheduler.count('delete'), 0)
      await w.pass(2 * MINUTE, MINUTE)
      t.equal(w.scheduler.count('delete'), 1)
    })

    await t.test('requests that end immediately count as use', async t => {
      const { w, router, instanceId } = await serving(t)
      router.finish(hello.id, instanceId)
      await w.quiesce()
      w.clock.setWallClock(byMs)
      for (let count = 0; count < 4; count++) {
        await w.pass(20 * MINUTE, MINUTE)
        router.request(hello)
        router.finish(hello.id, instanceId)
      }
      await w.quiesce()
      t.equal(w.scheduler.count('delete'), 0)
    })

    await t.test('a start that is under way keeps its measured length', async t => {
      const { w, router } = await serving(t)
      const slow = service('slow', { 'scaling-policy': 'adaptive' })
      w.scheduler.isHealthyAtOnce = false
      router.request(slow)
      await w.pass(3_000)
      w.clock.setWallClock(byMs)
      const { instanceId } = w.scheduler.running(slow.id)[0]!
      w.scheduler.setState(instanceId, 'healthy')
      await w.pass(1_000)
      router.finish(slow.id, instanceId)
      await w.pass(20_000, 1_000)
      t.equal(w.scheduler.running(slow.id).length, 1)
      await w.pass(5 * MINUTE, 5_000)
      t.equal(w.scheduler.running(slow.id).length, 0)
    })

    await t.test('displayed times use the wall clock', async t => {
      const { w } = await serving(t)
      const startedAtMs = w.scheduler.running(hello.id)[0]?.startedAtMs
      w.clock.setWallClock(byMs)
      const view = w.view(hello.id)
      t.equal(view?.instances[0]?.startedAtMs, startedAtMs, 'as its host told it')
      t.ok(Math.abs(Number(view?.scaling['atMs']) - w.clock.wallMs()) < MINUTE)
    })
  })

for (const [sentence, byMs] of [
  ['behind', -120 * MINUTE],
  ['ahead', 120 * MINUTE],
] as const)
  t.test(
    `the fallback period counts from the write, although the clock of the writing node is ${sentence}`,
    async t => {
      const w = await beginWithToken(t)
      await w.write('one')
      await w.visit()
      await w.pass(3_000)
      await w.write('two', { 'last-update-time': w.clock.wallMs() + byMs })
      await w.pass(1_000)
      t.ok(w.versions().includes('one'), 'the old version stays')
      await w.visit()
      await w.pass(4 * MINUTE, 5_000)
      t.ok(w.versions().includes('two'), 'the new version stays')
      await w.pass(10 * MINUTE, 5_000)
      t.strictSame(w.versions(), [])
    },
  )

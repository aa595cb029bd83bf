import t, { type Test } from 'tap'
import { service } from '../support/leader-world.ts'
import { begin } from '../support/scaling-world.ts'

const NO_WORK = { pending: 0, answerMs: 0, left: 0, dropped: 0 }

/** Gives one instance 3,000 answers a second with this lag, and then four times as many requests as it has slots. */
async function overload(t: Test, level: number, lagMs: number) {
  const app = service('app', { 'scaling-policy': 'adaptive', 'concurrency-level': level })
  const w = await begin(t)
  const work = { ...NO_WORK, answers: 0, lagMs: 0 }
  const run = async (seconds: number, lagMs: number): Promise<void> => {
    for (let step = 0; step < 5 * seconds; step++) {
      work.answers += 600
      work.lagMs += 600 * lagMs
      w.front.reportWork(app, { ...work })
      await w.pass(200)
    }
  }
  await w.send(1, app)
  await run(3, lagMs)
  await w.send(4 * level, app)
  await run(10, lagMs)
  return { run, count: () => w.count(app), reason: () => w.leader.status.explain([app.id])[0]?.status.reason }
}

t.test('late routers start no instances, and the status names them until they have caught up', async t => {
  const { run, count, reason } = await overload(t, 128, 50)
  t.equal(count(), 1)
  t.match(reason(), /routers cannot keep up/)
  await run(15, 0)
  t.ok(count() > 1, 'the queue is now due to the instance')
  t.notMatch(reason(), /routers/)
})

t.test('a service grows if the lag occupies few of its slots, or if it has few slots', async t => {
  t.ok((await overload(t, 128, 5)).count() > 1)
  t.ok((await overload(t, 4, 50)).count() > 1)
})

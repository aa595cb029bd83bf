import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { LostRouters, OPINION_MS_MAX } from '../../src/routers/lost-routers.ts'

const DEAD_AFTER_MS = 10_000

/** Lost routers of which others say what the test wants. */
function lostRouters(isReachable: (routerId: string) => Promise<boolean>) {
  const clock = new VirtualClock()
  const asked: string[] = []
  const dead: string[] = []
  const lost = new LostRouters({
    clock,
    deadAfterMs: DEAD_AFTER_MS,
    isReachable: routerId => {
      asked.push(routerId)
      return isReachable(routerId)
    },
    onDead: routerId => {
      lost.remove(routerId)
      dead.push(routerId)
    },
  })
  return { clock, lost, asked, dead }
}

const WORKER = { nodeId: 'n', worker: 1 }

t.test('an unreachable router is declared dead exactly at its timeout, also if the check is late', async t => {
  for (const isReachable of [async () => false, () => new Promise<boolean>(() => undefined)]) {
    const { clock, lost, asked, dead } = lostRouters(isReachable)
    lost.add('a', WORKER, true)
    await clock.advance(DEAD_AFTER_MS - 1)
    t.strictSame([asked, dead], [['a'], []])
    await clock.advance(1)
    t.strictSame(dead, ['a'])
    t.equal(clock.pendingTimers, 0)
  }
})

t.test('a router that others reach is kept for at most six timeouts', async t => {
  const { clock, lost, asked, dead } = lostRouters(async () => true)
  lost.add('a', WORKER, true)
  await clock.advance(6 * DEAD_AFTER_MS - 1)
  t.strictSame([asked.length, dead], [5, []])
  await clock.advance(1)
  t.strictSame(dead, ['a'])
})

t.test(
  'does not extend the timeout of a router that a new leader expects, because it blocks all assignments',
  async t => {
    const { clock, lost, asked, dead } = lostRouters(async () => true)
    lost.add('a', WORKER)
    await clock.advance(DEAD_AFTER_MS)
    t.strictSame([asked, dead], [[], ['a']])
  },
)

t.test('does not declare a reconnected router dead, and does nothing after stop', async t => {
  const { clock, lost, dead } = lostRouters(async () => false)
  lost.add('a', WORKER, true)
  lost.add('b', WORKER, true)
  await clock.advance(DEAD_AFTER_MS - OPINION_MS_MAX)
  lost.remove('a')
  t.strictSame([...lost.ids], ['b'])
  lost.stop()
  await clock.advance(10 * DEAD_AFTER_MS)
  t.strictSame([dead, clock.pendingTimers], [[], 0])
})

import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { ReviewQueue } from '../../src/state/review-queue.ts'

function world(nextInMs = Number.POSITIVE_INFINITY): {
  readonly clock: VirtualClock
  readonly queue: ReviewQueue<string>
  readonly reviewed: string[]
} {
  const clock = new VirtualClock()
  const startMs = clock.nowMs()
  const reviewed: string[] = []
  const queue = new ReviewQueue<string>(clock, (service, nowMs) => {
    reviewed.push(`${service}@${nowMs - startMs}`)
    return nowMs + nextInMs
  })
  return { clock, queue, reviewed }
}

t.test('a service that changes several times in a turn is reviewed once', async t => {
  const { clock, queue, reviewed } = world()
  for (const service of ['a', 'b', 'a']) queue.touch(service)
  await clock.settle()
  t.strictSame(reviewed, ['a@0', 'b@0'])
})

t.test('a deferred review runs once by its deadline, or with an earlier review', async t => {
  const { clock, queue, reviewed } = world()
  const now = clock.nowMs()
  queue.touchBy('a', now + 80)
  queue.touchBy('a', now + 200)
  queue.touchBy('b', now + 80)
  queue.touchBy('c', now)
  queue.touchBy('d', Number.POSITIVE_INFINITY)
  await clock.settle()
  t.strictSame(reviewed, ['c@0'])
  queue.touch('b')
  await clock.advance(500)
  t.strictSame(reviewed, ['c@0', 'b@0', 'a@80'])
  t.equal(clock.pendingTimers, 0)
})

t.test('an event can bring a review forward, but never delays it', async t => {
  const { clock, queue, reviewed } = world(300)
  queue.touch('a')
  await clock.settle()
  queue.touchBy('a', clock.nowMs() + 1_000)
  await clock.advance(310)
  queue.touchBy('a', clock.nowMs() + 100)
  await clock.advance(110)
  t.strictSame(reviewed, ['a@0', 'a@300', 'a@410'])
  queue.stop()
})

t.test('reviews beyond the limit wait for the next turn, and none is lost', async t => {
  const { clock, queue, reviewed } = world()
  const SERVICES = 1_000
  for (let index = 0; index < SERVICES; index++) queue.touch(`s${index}`)
  let turns = 0
  const soon = clock.soon
  Object.assign(clock, {
    soon: (task: () => void) => {
      turns += 1
      soon(task)
    },
  })
  await clock.settle()
  t.equal(new Set(reviewed).size, SERVICES)
  t.ok(turns >= 5, `${turns} further turns`)
})

t.test('no review runs and no timer remains after stop', async t => {
  const clock = new VirtualClock()
  const reviewed: string[] = []
  const queue = new ReviewQueue<string>(clock, (service, nowMs) => {
    reviewed.push(service)
    return nowMs + 1_000
  })
  queue.touch('early')
  await clock.settle()
  queue.touch('late')
  queue.stop()
  await clock.settle()
  queue.touchBy('later', clock.nowMs() + 10)
  t.strictSame([reviewed, clock.pendingTimers], [['early'], 0])
})

t.test('changed services are reviewed before a backlog of timers, which still makes progress', async t => {
  const { clock, queue, reviewed } = world()
  for (let at = 0; at < 500; at++) queue.touchBy(`timer${at}`, clock.nowMs())
  for (let at = 0; at < 500; at++) queue.touch(`news${at}`)
  for (let turn = 0; turn < 10; turn++) await clock.settle()
  t.equal(reviewed[0], 'news0@0')
  t.ok(reviewed.indexOf('timer0@0') < reviewed.indexOf('news499@0'))
  t.strictSame([reviewed.length, new Set(reviewed).size], [1_000, 1_000])
})

t.test('a newly healthy instance is reviewed before a backlog of other changes', async t => {
  const { clock, queue, reviewed } = world()
  for (let at = 0; at < 500; at++) queue.touch(`news${at}`)
  queue.touchFirst('news499')
  await clock.settle()
  t.strictSame([reviewed[0], reviewed.length], ['news499@0', 500])
})

t.test('turns are short, but reviews get as much time as a lasting flood of messages', async t => {
  let nowMs = 0
  const tasks = []
  const clock = { nowMs: () => nowMs, soon: task => tasks.push(task) }
  const queue = new ReviewQueue(clock, () => {
    nowMs += 1
    return Number.POSITIVE_INFINITY
  })
  for (let at = 0; at < 1_000; at++) queue.touch(at)
  const turnsMs = [500, 150, 5_000, 150, 1].map(messagesMs => {
    nowMs += messagesMs
    const startMs = nowMs
    tasks.shift()()
    return nowMs - startMs
  })
  t.strictSame(turnsMs, [4, 4, 200, 150, 4])
})

t.test('a stream of slow, urgent reviews starves no other queue', async t => {
  let nowMs = 0
  const [tasks, reviewed] = [[], []]
  const queue = new ReviewQueue({ nowMs: () => nowMs, soon: task => tasks.push(task) }, service => {
    reviewed.push(service)
    nowMs += 10
    return Number.POSITIVE_INFINITY
  })
  queue.touchBy('timer', 0)
  queue.touch('news')
  for (let turn = 0; turn < 10; turn++) {
    queue.touchFirst(turn)
    tasks.shift()()
  }
  t.ok(reviewed.includes('timer') && reviewed.includes('news'))
})

t.test('a lasting backlog marks the leader as overloaded until one second after it ends', async t => {
  for (const [services, isStrained] of [
    [50, false],
    [200, true],
  ]) {
    let nowMs = 0
    const tasks = []
    const queue = new ReviewQueue({ nowMs: () => nowMs, soon: task => tasks.push(task) }, () => {
      nowMs += 1
      return Number.POSITIVE_INFINITY
    })
    for (let service = 0; service < services; service++) queue.touch(service)
    for (const task of tasks) task()
    t.equal(queue.isStrained, isStrained)
    nowMs += 1_000
    t.notOk(queue.isStrained)
  }
})

t.test('dormant services yield to others, and one that wakes does not wait behind them', async t => {
  const [clock, reviewed, awake] = [new VirtualClock(), [], new Set([1_000])]
  const queue = new ReviewQueue(
    clock,
    service => reviewed.push(service) && Infinity,
    service => !awake.has(service),
  )
  for (let service = 0; service <= 1_000; service++) queue.touch(service)
  awake.add(999)
  queue.touch(999)
  await clock.settle()
  t.strictSame(reviewed.slice(0, 3), [1_000, 999, 0])
  t.equal(reviewed.length, 1_001)
})

t.test('no review runs during a hold, and none is lost', async t => {
  const { clock, queue, reviewed } = world()
  await queue.holdDuring(async () => {
    queue.touch('a')
    queue.touchBy('b', clock.nowMs() + 10)
    await clock.advance(20)
  })
  await clock.settle()
  t.strictSame(reviewed, ['a@20', 'b@20'])
})

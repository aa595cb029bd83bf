import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { WorkQueue, type WorkQueueOptions } from '../src/work-queue.ts'

/** A queue that notes each run as the key and the time. */
function open(options: Partial<WorkQueueOptions<string>> = {}) {
  const clock = new VirtualClock(0)
  const end = new AbortController()
  const runs: string[] = []
  const work = (key: string) => {
    runs.push(`${key}@${clock.nowMs()}`)
    return options.work?.(key)
  }
  return { clock, end, runs, queue: new WorkQueue({ atOnce: 2, clock, signal: end.signal, ...options, work }) }
}

t.test('marks are merged, and neither one key nor too many keys run at the same time', async t => {
  const ends = new Map<string, () => void>()
  const { clock, queue, runs } = open({ work: key => new Promise<void>(resolve => ends.set(key, resolve)) })
  for (const key of 'aabac') queue.mark(key)
  await clock.settle()
  t.strictSame(runs, ['a@0', 'b@0'])
  queue.mark('a')
  for (const key of 'bc') {
    ends.get(key)?.()
    await clock.settle()
  }
  t.strictSame(runs, ['a@0', 'b@0', 'c@0'], 'a key that is marked while it runs waits for that run')
  t.strictSame([queue.has('a'), queue.has('b'), queue.size], [true, false, 1])
  ends.get('a')?.()
  await clock.settle()
  t.strictSame(runs.slice(3), ['a@0'])
})

t.test('synchronous work is spread over turns of the event loop', async t => {
  const { clock, queue, runs } = open()
  for (const key of 'abc') queue.mark(key)
  clock.soon(() => runs.push('others'))
  await clock.settle()
  t.strictSame(runs, ['a@0', 'b@0', 'others', 'c@0'])
})

t.test('the earliest time counts, and work says when it is due again', async t => {
  const delays = [0, 50, Number.POSITIVE_INFINITY]
  const { clock, queue, runs } = open({ work: key => (key === 'a' ? delays.shift() : undefined) })
  for (const delayMs of [30, 10, 20]) queue.markAfter('a', delayMs)
  queue.markAfter('b', 40)
  queue.mark('b')
  queue.mark('c')
  queue.markAfter('d', 40)
  for (const key of 'cd') queue.unmark(key)
  await clock.advance(1_000)
  t.strictSame(runs, ['b@0', 'a@10', 'a@10', 'a@60'])
  t.strictSame([queue.size, clock.pendingTimers], [0, 0])
})

t.test('failed work backs off, until it succeeds or its key is marked', async t => {
  const errors: string[] = []
  let isFailing = true
  const { clock, queue, runs } = open({
    work: async () => {
      if (isFailing) throw new Error('no')
    },
    retry: { firstMs: 10, maxMs: 40, onError: (error, key) => errors.push(`${key}: ${error}`) },
  })
  queue.mark('a')
  await clock.advance(120)
  t.strictSame(runs.splice(0), ['a@0', 'a@10', 'a@30', 'a@70', 'a@110'])
  t.strictSame(errors, Array(5).fill('a: Error: no'))
  for (isFailing of [false, true]) {
    queue.mark('a')
    await clock.advance(15)
  }
  t.strictSame(runs, ['a@120', 'a@135', 'a@145'], 'a success resets the delay')
})

t.test('a paused queue collects marks, and an ended one leaves nothing behind', async t => {
  const running = Promise.withResolvers<number>()
  const { clock, end, queue, runs } = open({ isPaused: true, atOnce: 1, work: () => running.promise })
  for (const key of 'ab') queue.mark(key)
  queue.markAfter('c', 100)
  await clock.advance(10)
  queue.start()
  await clock.settle()
  end.abort()
  queue.mark('d')
  const finished = queue.finishRunning().then(() => runs.push('finished'))
  await clock.settle()
  t.strictSame(runs, ['a@10'])
  running.resolve(5)
  await finished
  t.equal(clock.pendingTimers, 0)
  await clock.advance(1_000)
  t.strictSame(runs, ['a@10', 'finished'])
})

t.test('an owner whose work hangs leaves the others their share, and owners take turns', async t => {
  const work = (key: string) => (key.startsWith('b') ? new Promise<void>(() => undefined) : undefined)
  const { clock, queue, runs } = open({ work, ownerOf: key => key.charAt(0) })
  for (const key of ['b1', 'b2', 'b3']) queue.mark(key)
  await clock.settle()
  for (const key of ['a1', 'a2', 'a3', 'c1', 'c2']) queue.mark(key)
  await clock.settle()
  t.equal(runs.join(' ').replaceAll('@0', ''), 'b1 b2 a1 c1 a2 c2 a3')
  t.equal(queue.size, 1)
})

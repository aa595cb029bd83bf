import { getEventListeners } from 'node:events'
import { Backoff, computeRetryMs, createPrng, sleep } from '@waiter/base'
import { clampDelayMs, systemClock } from '@waiter/base/node'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'

const LIMITS = { firstMs: 100, maxMs: 500 }

t.test('the back-off doubles up to its maximum, and starts again after a reset', async t => {
  const backoff = new Backoff(LIMITS, () => 1)
  t.strictSame(
    Array.from({ length: 5 }, () => backoff.nextMs()),
    [100, 200, 400, 500, 500],
  )
  t.equal(backoff.retries, 5)
  backoff.reset()
  t.equal(backoff.nextMs(), 100)
})

t.test('jitter shortens a delay by up to half, and never lengthens it', async t => {
  const { next } = createPrng(1)
  for (const [retries, longestMs] of [
    [0, 100],
    [2, 400],
    [5_000, 500],
  ] as const) {
    const delays = Array.from({ length: 200 }, () => computeRetryMs(LIMITS, retries, next))
    t.ok(delays.every(ms => Number.isInteger(ms) && ms >= longestMs / 2 && ms <= longestMs))
    t.ok(new Set(delays).size > 20)
  }
})

t.test('a sleep ends at its time or on abort, and leaves no timer or listener', async t => {
  const clock = new VirtualClock()
  const end = new AbortController()
  const ended: number[] = []
  for (const ms of [10, 20]) void sleep(clock, ms, end.signal).then(() => ended.push(ms))
  await clock.advance(19)
  t.strictSame(ended, [10])
  t.equal(getEventListeners(end.signal, 'abort').length, 1)
  end.abort()
  await sleep(clock, 30, end.signal)
  await clock.settle()
  t.strictSame(ended, [10, 20])
  t.strictSame([clock.pendingTimers, getEventListeners(end.signal, 'abort').length], [0, 0])
})

t.test('the real clock does not fire a very long timer at once', async t => {
  t.strictSame([-1, 5, Number.POSITIVE_INFINITY].map(clampDelayMs), [0, 5, 2 ** 31 - 1])
  const cancel = systemClock.schedule(2 ** 31, () => t.fail('the timer fired'))
  await new Promise<void>(resolve => systemClock.schedule(1, resolve))
  cancel()
})

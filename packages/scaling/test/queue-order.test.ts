import { decideQueueOrder, IN_ORDER, type QueueOrder } from '@waiter/scaling'
import t from 'tap'
import type { QueueOrderInput } from '../src/decide-queue-order.ts'

type Figures = Partial<Omit<QueueOrderInput, 'nowMs'>>

/** Reports the same figures every `everyMs`. Returns how long it took until the order changed, if it did in two minutes. */
function msUntilChange(from: QueueOrder, figures: Figures, everyMs = 50): number | undefined {
  let order = from
  for (let nowMs = everyMs; nowMs <= 120_000; nowMs += everyMs) {
    order = decideQueueOrder(order, { left: 0, answers: 0, waiting: 40, ...figures, nowMs })
    if (order.isNewestFirst !== from.isNewestFirst) return nowMs
  }
  return undefined
}

const NEWEST_FIRST = decideQueueOrder(IN_ORDER, {
  left: 5,
  answers: 0,
  waiting: 40,
  nowMs: 0,
})

t.test('Q1 many clients that give up change the order quickly, and a few among patient ones do not', async t => {
  const rows: readonly (readonly [name: string, Figures, everyMs: number, expected: number | undefined])[] = [
    ['700 a second give up, and 500 get late answers', { left: 35, answers: 25, waiting: 2_000 }, 50, 200],
    ['ten a second give up', { left: 1 }, 100, 600],
    ['a slow service', { left: 1, waiting: 5 }, 5_000, 35_000],
    ['nobody gives up', { answers: 5 }, 50, undefined],
    ['one in five gives up', { left: 1, answers: 4 }, 50, undefined],
    ['one gives up now and then', { left: 1 }, 15_000, undefined],
    ['a page with 20 requests is closed in a long queue', { left: 20, waiting: 500 }, 100_000, undefined],
    ['no request waits', { left: 10, waiting: 0 }, 50, undefined],
    ['limited routes lose clients (H8)', { isLosing: true }, 50, 50],
  ]
  for (const [name, figures, everyMs, expected] of rows)
    t.equal(msUntilChange(IN_ORDER, figures, everyMs), expected, name)
})

t.test('Q2 the order returns when the queue has emptied, or when nobody gives up any more', async t => {
  t.equal(NEWEST_FIRST.isNewestFirst, true)
  t.equal(msUntilChange(NEWEST_FIRST, { waiting: 0 }), 5_000)
  t.equal(msUntilChange(NEWEST_FIRST, { waiting: 0, left: 1 }), 5_000)
  t.equal(msUntilChange(NEWEST_FIRST, { answers: 5 }), 60_000)
  t.equal(msUntilChange(NEWEST_FIRST, { left: 1, answers: 50 }), undefined, 'a slight overload that lasts')
})

import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { HISTORY_QUESTIONS_MAX, QuestionQueue } from '../../src/history/question-queue.ts'

function setUp() {
  const clock = new VirtualClock()
  const queue = new QuestionQueue(clock)
  const answered: number[] = []
  /** Asks a question that takes as many milliseconds as its size says. */
  const ask = (size: number, user = 'bob'): Promise<void> =>
    queue.add(user, size, async () => {
      await new Promise<void>(resolve => clock.schedule(size, resolve))
      answered.push(size)
    })
  return { clock, queue, answered, ask }
}

t.test('a few questions do not wait, and a flood gets a fifth of the time', async t => {
  const { clock, answered, ask } = setUp()
  for (let count = 0; count < 60; count++) void ask(100)
  await clock.advance(600)
  t.equal(answered.length, 6)
  await clock.advance(20_000)
  t.equal(answered.length, 6 + 40)
})

t.test('a small question passes the large ones, and takes the place of one in a full queue', async t => {
  const { clock, answered, ask } = setUp()
  const large = Array.from({ length: HISTORY_QUESTIONS_MAX }, () => ask(10_000))
  await t.rejects(ask(10_000), { status: 503 })
  void ask(5)
  await t.rejects(large.at(-1)!, { status: 503 })
  await clock.advance(10_000 + 3_000 + 5)
  t.strictSame(answered, [10_000, 5], 'the rest after a slow answer has a limit')
})

t.test(
  "a large question takes a place in a queue that another user has filled, and waits for one of that user's",
  async t => {
    const { clock, answered, ask } = setUp()
    const small = Array.from({ length: HISTORY_QUESTIONS_MAX }, () => ask(1))
    void ask(50, 'alice')
    await t.rejects(small.at(-1)!, { status: 503 })
    await clock.advance(53)
    t.strictSame(answered, [1, 1, 50, 1])
  },
)

t.test('a question that fails does not stop the next', async t => {
  const { queue } = setUp()
  const failing = queue.add('bob', 1, () => Promise.reject(new Error('unreadable')))
  const next = queue.add('bob', 1, async () => 'answer')
  await t.rejects(failing, { message: 'unreadable' })
  t.equal(await next, 'answer')
})

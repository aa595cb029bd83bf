import { recordBusy, updateRecord } from '@waiter/base'
import t from 'tap'
import { createMemoryStore, type OnceOutcome } from '../src/index.ts'
import { WriteSession } from '../src/port.ts'

/** Another client writes the record before each of the first `conflicts` attempts. */
function contend(conflicts: number) {
  const inner = createMemoryStore()
  const learned: unknown[] = []
  let left = conflicts
  const compareAndSet: typeof inner.compareAndSet = async (key, expected, value) => {
    if (left-- > 0) await inner.compareAndSet(key, expected, 'other')
    return await inner.compareAndSet(key, expected, value)
  }
  const run = (update: (stored: string | undefined) => string | undefined, options = {}) =>
    updateRecord({
      store: { ...inner, compareAndSet },
      key: 'p/a',
      update,
      busy: () => recordBusy('WTR_RECORD_BUSY', 'busy'),
      onWritten: (...args) => learned.push(args),
      ...options,
    })
  return { run, learned }
}

t.test('updateRecord retries with the current text, and skips a write that changes nothing', async t => {
  const { run, learned } = contend(9)
  await run(stored => `${stored}+mine`)
  await run(stored => stored)
  await run(() => undefined)
  t.strictSame(learned, [
    ['other+mine', 10],
    [undefined, 11],
  ])
})

t.test('updateRecord gives up after ten conflicts', async t => {
  const { run, learned } = contend(10)
  await t.rejects(
    run(() => 'mine'),
    { code: 'WTR_RECORD_BUSY', status: 503, retryable: true },
  )
  t.strictSame(learned, [])
})

t.test('updateRecord can leave the record to another writer without an error', async t => {
  const result = await contend(1).run(() => 'mine', { attemptsMax: 1, busy: 'give-up' })
  t.strictSame(result, { text: 'other', isWritten: false })
})

t.test('updateRecord gives the same text a new version, unless another writer has just done so', async t => {
  const { run } = contend(1)
  const renew = () => run(() => 'other', { needsNewVersion: true })
  t.strictSame(await renew(), { text: 'other', isWritten: false })
  t.strictSame(await renew(), { text: 'other', isWritten: true })
})

const WRITTEN: OnceOutcome = { kind: 'written', version: 1 }
const REFUSED: OnceOutcome = { kind: 'refused', mayHaveHappened: false }

for (const [title, outcomes, expected] of [
  ['renews a dropped session', [REFUSED, WRITTEN], 'written'],
  ['renews it only once', [REFUSED, REFUSED], 'WTR_STORE_UNAVAILABLE'],
  [
    'does not repeat a write that may have been applied',
    [{ ...REFUSED, mayHaveHappened: true }],
    'WTR_STORE_UNAVAILABLE',
  ],
] as const) {
  t.test(`WriteSession ${title}`, async t => {
    let opened = 0
    const session = new WriteSession({ open: async () => ++opened })
    const result = await session
      .write(async id => outcomes[id - 1] as OnceOutcome)
      .then(
        ({ kind }) => kind,
        ({ code }) => code,
      )
    t.strictSame([result, opened], [expected, outcomes.length])
  })
}

t.test('WriteSession opens a new session after a failure to open one, and in a new generation', async t => {
  let [opened, generation] = [0, 0]
  const open = async () => (++opened === 1 ? Promise.reject(new Error('no leader')) : opened)
  const session = new WriteSession({ open, generation: () => generation })
  const used: number[] = []
  const write = () => session.write(async id => ({ kind: 'written', version: used.push(id) }))
  await t.rejects(write(), /no leader/)
  await write()
  await write()
  generation++
  await write()
  t.strictSame(used, [2, 2, 3])
})

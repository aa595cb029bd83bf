import { createPrng } from '@waiter/base'
import t from 'tap'
import { type LazyRecord, RecordPool } from '../src/port.ts'

const TEXTS = ['plain', 'größer', '😀', '\ud800', '']

for (const compresses of [true, false])
  t.test(`records stay readable through random writes, ${compresses ? 'with' : 'without'} compression`, async t => {
    const random = createPrng(7)
    const pool = new RecordPool({ parsedCharsMax: 20_000 })
    const written: { readonly text: string; readonly record: LazyRecord<unknown> }[] = []
    const current = new Map<number, LazyRecord<unknown>>()
    let wrong = 0
    for (let step = 0; step < 3_000; step++) {
      const repeats = random.below(100) === 0 ? 20_000 : random.below(300)
      const text = `{"step":${step},"text":"${TEXTS[random.below(TEXTS.length)]!.repeat(repeats)}"}`
      const [key, record] = [random.below(300), compresses ? pool.add(text) : pool.share({ value: text })]
      pool.release(current.get(key))
      current.set(key, record)
      written.push({ text, record })
      // A released record must be readable too, because a listener or a cache may still hold it.
      const read = written[random.below(written.length)]!
      if (JSON.stringify(read.record.value) !== JSON.stringify(JSON.parse(read.text))) wrong += 1
    }
    t.equal(wrong + written.filter(({ text, record }) => record.text !== text).length, 0)
  })

t.test('a parsed record is kept until newer ones need its room', async t => {
  const pool = new RecordPool({ parsedCharsMax: 100 })
  const [first, ...others] = Array.from({ length: 20 }, (_, at) => pool.add(JSON.stringify({ at: 1_000 + at })))
  const value = first!.value
  t.equal(first!.value, value)
  t.equal(new Set(others.map(record => record.value)).size, others.length)
  t.not(first!.value, value)
  t.strictSame(first!.value, value)
})

import { createPrng } from '@waiter/base'
import t from 'tap'
import { SortedEntries } from '../src/sorted-entries.ts'

t.test('listings equal those of a sorted map while pages fill, split and empty', async t => {
  const random = createPrng(1)
  const draw = (version: number) => ({ key: `${'abc'[random.below(3)]}/${random.below(2_000)}`, value: '', version })
  const model = new Map(Array.from({ length: 1_500 }, () => draw(0)).map(entry => [entry.key, entry]))
  const sorted = new SortedEntries(model.values())
  const compare = (when: string) => {
    const keys = [...model.keys()].sort()
    const wrong = ['', '0', 'a', 'b/', 'b/1', 'c/999', 'd'].filter(prefix => {
      const expected = keys.filter(key => key.startsWith(prefix)).map(key => model.get(key))
      return JSON.stringify(sorted.list(prefix)) !== JSON.stringify(expected)
    })
    t.strictSame(wrong, [], when)
  }
  compare('after loading')
  for (const round of [1, 2]) {
    for (let version = 1; version < 10_000; version++) {
      const [entry, { key }] = [draw(version), draw(0)]
      model.set(entry.key, entry)
      sorted.put(entry)
      if (version % 4 > 0) continue
      model.delete(key)
      sorted.delete(key)
    }
    compare(`after the writes of round ${round}`)
    for (const prefix of 'bac') {
      for (const key of model.keys()) if (key.startsWith(prefix) && model.delete(key)) sorted.delete(key)
      compare(`without ${prefix}`)
    }
  }
})

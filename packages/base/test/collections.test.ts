import t from 'tap'
import { BoundedMap, createPrng, Heap } from '../src/index.ts'

t.test('a heap returns its items in order, however pushes and pops alternate', async t => {
  const prng = createPrng(1)
  const heap = new Heap<number>((a, b) => a < b)
  const model: number[] = []
  const [actual, expected]: unknown[][] = [[], []]
  for (let step = 0; step < 1000; step++) {
    if (prng.below(5) < (step < 500 ? 3 : 1)) {
      const item = prng.below(50)
      heap.push(item)
      model.push(item)
      model.sort((a, b) => a - b)
    } else {
      actual.push([heap.peek(), heap.pop(), heap.size])
      expected.push([model[0], model.shift(), model.length])
    }
  }
  t.strictSame(actual, expected)
})

t.test('in a bounded map, set keeps the age of a key and setNewest resets it', async t => {
  const map = new BoundedMap<string, number>(2)
  const evicted = [map.set('a', 1), map.set('b', 2), map.set('a', 3), map.set('c', 4)]
  evicted.push(map.setNewest('b', 5), map.setNewest('d', 6))
  t.strictSame(evicted, [undefined, undefined, undefined, 'a', undefined, 'c'])
  t.strictSame([...map].join(' '), 'b,5 d,6')
})

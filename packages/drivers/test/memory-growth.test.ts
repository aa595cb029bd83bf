import t from 'tap'
import { MemoryGrowth } from '../src/process/memory-growth.ts'

t.test('only an instance that has grown near its limit is reported, and only once', async t => {
  // The readings are 5 s apart, and begin when the instance becomes healthy. The limit is 100.
  const rows: readonly (readonly [name: string, readings: number[], reported: number[]])[] = [
    ['a leak', [20, 30, 60, 84, 86, 95], [86]],
    ['near the limit from the start', [40, 88, 90, 99], []],
    ['little room, of which less than half is used', [80, 80, 89], []],
    ['little room, of which half is used', [80, 80, 89, 90], [90]],
    ['a peak during the start', [95, 30, 40], []],
  ]
  for (const [name, readings, reported] of rows) {
    const growth = new MemoryGrowth()
    t.strictSame(
      readings.filter((bytes, at) => growth.observe(bytes, 100, at * 5_000)),
      reported,
      name,
    )
  }
})

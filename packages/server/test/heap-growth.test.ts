import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { chooseHeapGrowth, followCollections } from '../src/process/heap-growth.ts'

for (const [story, heapMib, busyShare, percent] of [
  ['a small heap may double', 30, 0.1, 100],
  ['a large heap is collected sooner', 300, 0.4, 30],
  ['a large heap may double while the process is busy', 300, 0.9, 100],
] as const)
  t.test(story, async t => t.equal(chooseHeapGrowth(heapMib * 2 ** 20, busyShare), percent))

t.test("a router's heap may grow further only if a full collection soon follows another", async t => {
  const clock = new VirtualClock(0)
  let [percent, collect] = [0, (): void => undefined]
  followCollections(
    chosen => (percent = chosen),
    collected => (collect = collected),
    clock.schedule.bind(clock),
  )
  const seen = []
  for (const gapMs of [5_000, 600, 600, 5_000]) {
    clock.advanceSync(gapMs)
    seen.push(percent)
    collect()
  }
  t.strictSame(seen, [30, 200, 200, 30])
})

import t from 'tap'
import { chooseHeapGrowth } from '../src/process/heap-growth.ts'

for (const [story, heapMib, busyShare, percent] of [
  ['a small heap may double', 30, 0.1, 100],
  ['a large heap is collected sooner', 300, 0.4, 30],
  ['a large heap may double while the process is busy', 300, 0.9, 100],
] as const)
  t.test(story, async t => t.equal(chooseHeapGrowth(heapMib * 2 ** 20, busyShare), percent))

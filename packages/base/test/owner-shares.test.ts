import t from 'tap'
import { createPrng, OwnerShares, orderByShare } from '../src/index.ts'

const ownerOf = (item: string): string => item[0]!

for (const [story, limit, holders, want] of [
  ['a lone owner has the whole limit', 8, '', 8],
  ['and no more', 2, 'aa', 0],
  ['what others do not use is free', 8, 'b', 7],
  ['an owner who came first leaves half', 8, 'bbbbbbbb', 4],
  ['a small owner takes only its own from the halves', 9, 'bbbbbbbbbc', 4],
  ['nobody has a share of less than one', 2, 'bc', 0],
] as const)
  t.test(story, async t => {
    t.equal(new OwnerShares(limit, holders).roomFor('a'), want)
  })

t.test('items are ordered by what their owner has up to them', async t => {
  t.strictSame(orderByShare(['b1', 'b2', 'b3', 'a1', 'a2'], ownerOf), ['b1', 'a1', 'b2', 'a2', 'b3'])
  const sizeOf = (item: string): number => Number(item[1])
  t.strictSame(orderByShare(['b5', 'b1', 'a2', 'a1', 'a9'], ownerOf, sizeOf), ['a2', 'a1', 'b5', 'b1', 'a9'])
})

t.test('both forms follow one rule, and the n-th owner holds at most an n-th of the limit', async t => {
  const random = createPrng(49)
  const faults: string[] = []
  for (const limit of [1, 2, 7, 20]) {
    const shares = new OwnerShares(limit)
    const held: string[] = []
    for (let step = 0; step < 2_000; step++) {
      const owner = 'aaaabbcde'[Math.floor(random.next() * 9)]!
      const fits = orderByShare([...held, `${owner}!`], ownerOf).indexOf(`${owner}!`) < limit
      if (fits !== shares.hasRoom(owner)) faults.push(`${owner} with ${held} of ${limit}`)
      if (fits) shares.take(owner)
      if (fits) held.push(owner)
      if (random.next() < 0.3) for (const one of held.splice(random.next() * held.length, 1)) shares.release(one)
      const counts = Array.from('abcde', name => shares.heldBy(name)).sort((a, b) => b - a)
      if (counts.some((count, rank) => count > limit / (rank + 1))) faults.push(`${counts} of ${limit}`)
    }
  }
  t.strictSame(faults, [])
})

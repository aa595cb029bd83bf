import t from 'tap'
import { Witness } from '../src/index.ts'

/** Each report has the good answers, the failures, and the failures in a row. */
const ROWS = [
  ['a good answer', [[1, 0, 0]], 9_999, true],
  ['an old answer', [[1, 0, 0]], 10_000, false],
  ['some failures among answers', [[9, 1, 0]], 0, true],
  ['answers before failures in a row', [[9, 5, 5]], 0, false],
  [
    'a failure since',
    [
      [1, 0, 0],
      [0, 1, 0],
    ],
    0,
    false,
  ],
  [
    'failures of a router that borrows its slots',
    [
      [1, 0, 0],
      [0, 0, 5],
    ],
    0,
    true,
  ],
] as const

for (const [title, reports, accusedAtMs, vouches] of ROWS)
  t.test(`K10 a router ${vouches ? 'vouches' : 'does not vouch'} after ${title}`, async t => {
    const witness = new Witness()
    for (const [answered, failed, inRow] of reports)
      witness.add([{ instanceId: 'a', answered, failed, otherAnswers: 0 }], inRow, 0)
    t.strictSame([witness.vouchesFor('a', accusedAtMs), witness.vouchesFor('b', accusedAtMs)], [vouches, false])
  })

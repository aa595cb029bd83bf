import t from 'tap'
import { PackedMap } from '../../src/status/packed-map.ts'

t.test('a packed map returns what it was given, and drops the oldest', async t => {
  const values = Array.from({ length: 200 }, (_, id) => ({ id, reason: 'It was stopped – idle. '.repeat(10) }))
  const map = new PackedMap<number, object>(199)
  t.strictSame(
    values.flatMap(value => map.setNewest(value.id, value) ?? []),
    [0],
  )
  t.strictSame(
    Array.from(map.keys(), id => map.get(id)),
    values.slice(1),
  )
  t.not(map.get(199), values[199], 'the object itself is not kept')
})

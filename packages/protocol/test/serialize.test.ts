import t from 'tap'
import { AttachResponse } from '../src/messages.ts'
import { deserialize, serialize } from '../src/rpc/serialize.ts'

const welcome = (leaderId, term = 1) => ({
  message: { $case: 'welcome', value: { term, leaderId, takesNeedBatches: true } },
})

t.test('a later message does not change an earlier one', async t => {
  const messages = ['a', 'ü'.repeat(500), 'b', 'c'.repeat(300_000), 'd'].map(id => welcome(id))
  const encoded = messages.map(message => serialize(AttachResponse, message))
  t.strictSame(
    encoded.map(bytes => AttachResponse.decode(bytes)),
    messages,
  )
})

t.test('a message that cannot be encoded leaves nothing in the next one', async t => {
  t.throws(() => serialize(AttachResponse, welcome('a', 1.5)))
  t.strictSame(AttachResponse.decode(serialize(AttachResponse, welcome('b'))), welcome('b'))
})

t.test('decodes numbers of any size, and rejects a truncated message', async t => {
  for (const term of [0, 1, 127, 128, 2 ** 32, Number.MAX_SAFE_INTEGER])
    t.strictSame(deserialize(AttachResponse, serialize(AttachResponse, welcome('a', term))), welcome('a', term))
  t.throws(() => deserialize(AttachResponse, serialize(AttachResponse, welcome('a')).subarray(0, 3)))
})

t.test("numbers have the same bytes as in the library's encoding", async t => {
  const terms = Array.from({ length: 53 }, (_, bits) => [
    2 ** bits - 1,
    2 ** bits,
    Math.floor(2 ** bits * Math.SQRT2),
  ]).flat()
  const wrong = terms.filter(term => {
    const bytes = AttachResponse.encode(welcome('a', term)).finish()
    return (
      !serialize(AttachResponse, welcome('a', term)).equals(bytes) ||
      deserialize(AttachResponse, bytes).message.value.term !== term
    )
  })
  t.strictSame(wrong, [])
})

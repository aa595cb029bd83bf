import t from 'tap'
import { findControl, SHORT_VALUE_BYTES } from '../src/h1/long-values.ts'

const LENGTH = SHORT_VALUE_BYTES + 12

t.test('every control character is found at every place of a word, and no other byte is', async t => {
  const wrong = []
  for (const filler of [0x20, 0x7e, 0x80, 0xff])
    for (let byte = 0; byte < 256; byte++)
      for (const at of [1, 2, 3, 4, 5, LENGTH - 4, LENGTH - 3, LENGTH - 2, LENGTH - 1]) {
        const bytes = Buffer.alloc(LENGTH + 8, 0).subarray(3)
        bytes.fill(filler, 1, LENGTH)[at] = byte
        const expected = byte < 0x20 || byte === 0x7f ? at : LENGTH
        if (findControl(bytes, 1, LENGTH) !== expected) wrong.push({ filler, byte, at })
      }
  t.strictSame(wrong, [])
})

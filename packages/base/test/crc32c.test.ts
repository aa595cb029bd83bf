import * as fc from 'fast-check'
import t from 'tap'
import { crc32c } from '../src/index.ts'

/** As it is defined: bit by bit. */
function plainly(bytes: Uint8Array, start = 0): number {
  let crc = ~start
  for (const byte of bytes) {
    crc ^= byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1
  }
  return ~crc >>> 0
}

t.test('the checksum is CRC-32C, also in pieces', async t => {
  t.equal(crc32c(Buffer.from('123456789')), 0xe3069283)
  await fc.assert(
    fc.property(
      fc.uint8Array({ maxLength: 40 }),
      fc.uint8Array({ maxLength: 40 }),
      fc.integer(),
      (first, second, start) => {
        t.equal(crc32c(first, start), plainly(first, start))
        t.equal(crc32c(first.subarray(3), start), plainly(first.subarray(3), start), 'wherever they begin')
        t.equal(crc32c(second, crc32c(first)), plainly(Buffer.concat([first, second])))
      },
    ),
    { seed: 20_261_223, numRuns: 100 },
  )
})

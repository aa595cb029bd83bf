/**
 * The size limit of a record. It is large, because one event can hold the offers of all agents, at about 1 KiB each.
 */
const RECORD_BYTES_MAX = 64 * 1024 * 1024
const LENGTH = /^\d{1,10}$/

/** Splits a RecordIO stream. A record is its length in bytes, a line feed, and its data. Chunks can end anywhere. */
export async function* readRecords(chunks: AsyncIterable<Buffer> | Iterable<Buffer>): AsyncGenerator<string, void> {
  let digits = ''
  let pieces: Buffer[] = []
  /** The number of bytes left in the current record, or undefined while its length prefix is being read. */
  let missing: number | undefined
  for await (let rest of chunks) {
    while (rest.length > 0) {
      if (missing === undefined) {
        const end = rest.indexOf('\n')
        digits += rest.toString('latin1', 0, end < 0 ? rest.length : end)
        if (!LENGTH.test(digits)) throw new Error('the answer is not in RecordIO format')
        if (end < 0) break
        missing = Number(digits)
        if (missing > RECORD_BYTES_MAX) throw new Error(`an event is larger than ${RECORD_BYTES_MAX} bytes`)
        rest = rest.subarray(end + 1)
      }
      const piece = rest.subarray(0, missing)
      pieces.push(piece)
      missing -= piece.length
      rest = rest.subarray(piece.length)
      if (missing > 0) break
      yield Buffer.concat(pieces).toString()
      digits = ''
      pieces = []
      missing = undefined
    }
  }
}

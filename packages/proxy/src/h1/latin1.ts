type Slice = (this: Buffer, start: number, end: number) => string

/** The undocumented method that `toString` calls after it has looked up the encoding. */
const { latin1Slice } = Buffer.prototype as { readonly latin1Slice?: Slice }

/** A cheaper `bytes.toString('latin1', start, end)`. The range must be inside the buffer. */
export function latin1Of(bytes: Buffer, start: number, end: number): string {
  return latin1Slice === undefined ? bytes.toString('latin1', start, end) : latin1Slice.call(bytes, start, end)
}

import type { Readable } from 'node:stream'

/** The limit on one line. Kubernetes objects are at most 1.5 MiB, but their JSON may be longer. */
const LINE_CHARS_MAX = 8 * 1024 * 1024

/**
 * Yields the non-empty lines of a stream as they arrive.
 *
 * @throws Error when a line is too long, or the connection breaks
 */
export async function* readLines(stream: Readable): AsyncGenerator<string> {
  stream.setEncoding('utf8')
  let pieces: string[] = []
  let chars = 0
  for await (const chunk of stream as AsyncIterable<string>) {
    let from = 0
    for (let end = chunk.indexOf('\n'); end >= 0; end = chunk.indexOf('\n', from)) {
      const line = pieces.join('') + chunk.slice(from, end)
      pieces = []
      chars = 0
      from = end + 1
      if (line !== '') yield line
    }
    if (from === chunk.length) continue
    pieces.push(chunk.slice(from))
    chars += chunk.length - from
    if (chars > LINE_CHARS_MAX) throw new Error(`a line has more than ${LINE_CHARS_MAX} characters`)
  }
}

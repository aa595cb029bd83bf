import type { StreamWriter } from '@waiter/proxy'

/** A client that takes nothing for so long is gone: as long as a request's body may pause. */
const STALL_MS = 60_000

/**
 * Sends a long answer as fast as its client takes it.
 *
 * @returns whether the client has got all of it
 */
export async function sendPieces(writer: StreamWriter, pieces: AsyncIterable<Uint8Array>): Promise<boolean> {
  let isClosed = false
  let wake = (): void => undefined
  writer.onClosed = () => {
    isClosed = true
    wake()
  }
  writer.onDrain = () => wake()
  for await (const piece of pieces) {
    if (isClosed) return false
    // Both listeners may be called from within.
    const news = new Promise<void>(resolve => {
      wake = resolve
    })
    if (writer.write(piece) || isClosed) continue
    const timer = setTimeout(() => {
      isClosed = true
      wake()
    }, STALL_MS)
    await news
    clearTimeout(timer)
  }
  if (isClosed) return false
  writer.end()
  return true
}

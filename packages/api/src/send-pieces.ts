import type { StreamWriter } from '@waiter/proxy'

/**
 * A client that reads nothing of the response for this long is treated as disconnected. A request body is allowed to
 * pause for the same time.
 */
const STALL_MS = 60_000

/**
 * Streams a long response with backpressure.
 *
 * @returns whether the client received all of it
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
    // Create the promise before the write, because the write may call the drain or close listener synchronously.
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

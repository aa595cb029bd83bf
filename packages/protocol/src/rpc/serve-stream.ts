import { once } from 'node:events'
import type { ServerWritableStream } from '@grpc/grpc-js'
import { toServiceError } from './call-unary.ts'

/** Streams the produced messages until the caller cancels, and respects backpressure. */
export async function serveStream<T>(
  call: ServerWritableStream<unknown, T>,
  produce: (signal: AbortSignal) => AsyncIterable<T>,
): Promise<void> {
  const ended = new AbortController()
  call.on('cancelled', () => ended.abort())
  call.on('close', () => ended.abort())
  try {
    for await (const message of produce(ended.signal)) {
      if (ended.signal.aborted) return
      if (!call.write(message)) await once(call, 'drain', { signal: ended.signal })
    }
    call.end()
  } catch (error) {
    if (ended.signal.aborted) return
    // Emit the error instead of calling `destroy`, which would end the stream without a gRPC status and leave the
    // client waiting forever.
    call.emit('error', toServiceError(error))
  }
}

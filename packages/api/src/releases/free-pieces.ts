import type { Bytes } from '@waiter/releases'
import { createBufferSweeper } from '@waiter/store/port'

/**
 * Passes an archive on, and frees the copies that its pieces leave behind.
 *
 * Each piece is copied several times between the client's socket and gRPC. V8 frees these buffers in its next garbage
 * collection, but they lie outside its heap, so about 100 MiB would pile up before it starts one. A collection of the
 * young generation is short, and frees them. It needs the flag `--expose-gc`, which the launcher gives to routers.
 */
export async function* freeingPieces(archive: Bytes): AsyncGenerator<Uint8Array> {
  const sweep = createBufferSweeper()
  for await (const piece of archive) {
    yield piece
    sweep(piece.length)
  }
}

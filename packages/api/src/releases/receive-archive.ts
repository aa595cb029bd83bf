import { PassThrough } from 'node:stream'
import { formatBytes } from '@waiter/base'
import type { ClusterReleases } from '@waiter/protocol/releases'
import type { Exchange } from '@waiter/proxy'
import { archiveTooLarge, limitsOf, type NewRelease, type ReleaseRecord } from '@waiter/releases'
import { freeingPieces } from './free-pieces.ts'

/**
 * Streams the body of a request to a control process, which checks and stores it. The client is paused while the
 * control process is busy, so the router holds only a few pieces at a time.
 */
export async function receiveArchive(
  exchange: Exchange,
  releases: ClusterReleases,
  release: Omit<NewRelease, 'bytes'>,
): Promise<ReleaseRecord> {
  const { bytesMax } = limitsOf(release)
  const { contentLength } = exchange.head
  if (contentLength > bytesMax) throw archiveTooLarge(`more than ${formatBytes(bytesMax)} when it is compressed`)
  const body = new PassThrough()
  // An error of this stream reaches the caller through `add`.
  body.on('error', () => undefined)
  let failWrite: (error: Error) => void = () => undefined
  const take = (piece: Uint8Array): Promise<void> =>
    new Promise((resolve, reject) => {
      failWrite = reject
      body.write(piece, error => (error ? reject(error) : resolve()))
    })
  // The control process counts the bytes of a body without a length, and its refusal names the limit.
  exchange.readBodyInPieces(Number.MAX_SAFE_INTEGER, take).then(
    () => body.end(),
    error => body.destroy(error),
  )
  try {
    return await releases.add(
      { ...release, ...(contentLength > 0 ? { bytes: contentLength } : {}) },
      freeingPieces(body),
    )
  } finally {
    body.destroy()
    // A destroyed stream does not call back a write that it holds. Fail that write, so that the body is not read on.
    failWrite(new Error('the upload has ended'))
  }
}

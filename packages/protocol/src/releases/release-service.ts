import type { ServerReadableStream } from '@grpc/grpc-js'
import { type Logger, WaiterError } from '@waiter/base'
import type { Bytes, NewRelease, ReleaseId, ReleaseRecord } from '@waiter/releases'
import type { AddReleaseRequest, CopyReleaseRequest, ReleaseServiceServer } from '../generated/waiter/v1/releases.ts'
import { serveStream } from '../rpc/serve-stream.ts'
import { createUnaryAnswer } from '../rpc/unary-answer.ts'

/** The cluster's releases, as any control process offers them to routers. `proto/` explains each call. */
export interface ClusterReleases {
  add(release: NewRelease, archive: Bytes): Promise<ReleaseRecord>
  find(ids: readonly ReleaseId[]): Promise<ReadonlyMap<ReleaseId, ReleaseRecord>>
  /** @throws WaiterError WTR_NO_SUCH_RELEASE */
  renew(id: ReleaseId): Promise<void>
  read(id: ReleaseId): Bytes
}

/** The archives of one host, as it offers them to other hosts. */
export interface HeldReleases {
  listHeld(ids: readonly ReleaseId[]): Promise<readonly ReleaseId[]>
  readHeld(id: ReleaseId): Bytes
  copy(request: CopyReleaseRequest): Promise<void>
}

/** Creates the gRPC handlers of `ReleaseService`. */
export function createReleaseHandlers(
  releases: ClusterReleases,
  held: HeldReleases,
  log: Logger,
): ReleaseServiceServer {
  const answer = createUnaryAnswer(error => {
    const isRefusal = error instanceof WaiterError && error.status < 500
    if (!isRefusal) log.warn({ err: error }, 'could not store or find a release')
  })
  return {
    addRelease: (call, callback) =>
      answer(callback, async () => {
        const parts = readParts(call)
        const { value: first } = await parts.next()
        if (typeof first !== 'string') throw interrupted()
        const record = await releases.add(JSON.parse(first) as NewRelease, parts as Bytes)
        return { recordJson: JSON.stringify(record) }
      }),
    findReleases: ({ request }, callback) =>
      answer(callback, async () => {
        const found = [...(await releases.find(request.ids))]
        return { recordJsonById: Object.fromEntries(found.map(([id, record]) => [id, JSON.stringify(record)])) }
      }),
    renewRelease: ({ request }, callback) => answer(callback, () => releases.renew(request.id).then(() => ({}))),
    readRelease: call =>
      void serveStream(call, async function* () {
        const { id, isHeldOnly } = call.request
        for await (const piece of isHeldOnly ? held.readHeld(id) : releases.read(id)) yield { piece }
      }),
    copyRelease: ({ request }, callback) => answer(callback, () => held.copy(request).then(() => ({}))),
    listHeld: ({ request }, callback) =>
      answer(callback, async () => ({ ids: [...(await held.listHeld(request.ids))] })),
  }
}

async function* readParts(
  call: ServerReadableStream<AddReleaseRequest, unknown>,
): AsyncGenerator<string | Uint8Array, undefined> {
  try {
    // Keep the call open if the reader stops early, so that its error can still be sent.
    for await (const { part } of call.iterator({ destroyOnReturn: false }) as AsyncIterable<AddReleaseRequest>)
      if (part !== undefined) yield part.value
  } catch (error) {
    throw interrupted(error)
  }
  if (call.cancelled) throw interrupted()
}

function interrupted(cause?: unknown): WaiterError {
  return new WaiterError('The upload was interrupted.', { code: 'WTR_CLIENT_GONE', status: 400, cause })
}

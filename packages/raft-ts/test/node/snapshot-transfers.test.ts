import * as fc from 'fast-check'
import t from 'tap'
import { crc32c, EMPTY_CONF, type MsgSnap, NO_DATA } from '../../src/index.ts'
import type { Transport } from '../../src/node/index.ts'
import { SnapshotTransfers } from '../../src/node/snapshot-transfers.ts'
import type { SnapshotChunk } from '../../src/node/transport.ts'
import { MemoryDisk, MemoryLogStorage } from './support/memory-log-storage.ts'

const snapshot = { index: 5, term: 1, conf: EMPTY_CONF, data: NO_DATA }
const message: MsgSnap = { type: 'MsgSnap', from: 1, to: 2, term: 1, snapshot }
const BYTES = Buffer.from('state')
const chunk = (offset: number, end: number): SnapshotChunk => {
  const bytes = BYTES.subarray(offset, end)
  return { offset, bytes, crc32c: crc32c(bytes), totalBytes: BYTES.length }
}

/** Its peers take nothing and say nothing. */
const silent: Transport = {
  start: async () => undefined,
  send: () => undefined,
  sendSnapshot: (_message, chunks, signal) =>
    new Promise((_, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason))
      const iterator = chunks[Symbol.asyncIterator]()
      iterator.next().catch(reject)
    }),
  stop: async () => undefined,
}

const transfersOf = (storage = new MemoryLogStorage(new MemoryDisk())) => {
  const limits = { timeoutTicks: 100, stallTicks: 3, maxSnapshotBytes: 1000 }
  return new SnapshotTransfers({ storage, transport: silent, ...limits })
}

async function* thenSilence(...chunks: readonly SnapshotChunk[]): AsyncGenerator<SnapshotChunk> {
  yield* chunks
  await new Promise(() => undefined)
}
async function* all(): AsyncGenerator<SnapshotChunk> {
  yield chunk(0, 3)
  yield chunk(3, 5)
}

const turn = (): Promise<void> => new Promise(resolve => setImmediate(resolve))

t.test('a stalled sender does not block the next transfer', async t => {
  const transfers = transfersOf()
  const receiving = transfers.receive(message, thenSilence(chunk(0, 3)))
  const ended = t.rejects(receiving, { code: 'RAFT_SNAPSHOT_FAILED', message: /Nothing moved for too long/ })
  await turn()
  await t.rejects(transfers.receive(message, all()), { message: /Another one is being received/ })
  for (let tick = 0; tick < 3; tick++) transfers.tick()
  await ended
  await transfers.receive(message, all())
  transfers.done()
})

t.test('a slow transfer continues as long as chunks arrive', async t => {
  const transfers = transfersOf()
  const steps = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  async function* slowly(): AsyncGenerator<SnapshotChunk> {
    yield chunk(0, 3)
    await steps[0]!.promise
    yield chunk(3, 4)
    await steps[1]!.promise
    yield chunk(4, 5)
  }
  const receiving = transfers.receive(message, slowly())
  for (const { resolve } of steps) {
    await turn()
    transfers.tick()
    transfers.tick()
    resolve()
  }
  await t.resolves(receiving)
})

t.test('a transfer to a stalled receiver is aborted', async t => {
  const storage = new MemoryLogStorage(new MemoryDisk())
  await storage.saveSnapshot(snapshot, [BYTES])
  const transfers = transfersOf(storage)
  const ended = t.rejects(transfers.send(message), { message: /Nothing moved for too long/ })
  for (let tick = 0; tick < 4; tick++) {
    await turn()
    transfers.tick()
  }
  await ended
})

t.test('K8 a snapshot that arrives in pieces of any size is stored whole', async () => {
  const arrives = async (bytes: Uint8Array, most: number): Promise<boolean> => {
    async function* pieces(): AsyncGenerator<SnapshotChunk> {
      for (let offset = 0; offset === 0 || offset < bytes.length; offset += most) {
        const piece = bytes.subarray(offset, offset + most)
        yield { offset, bytes: piece, crc32c: crc32c(piece), totalBytes: bytes.length }
      }
    }
    const disk = new MemoryDisk()
    await transfersOf(new MemoryLogStorage(disk)).receive(message, pieces())
    return Buffer.compare(disk.incoming!.bytes, bytes) === 0
  }
  await fc.assert(fc.asyncProperty(fc.uint8Array({ maxLength: 100 }), fc.integer({ min: 1, max: 30 }), arrives), {
    seed: 20_261_123,
    numRuns: 300,
  })
})

t.test('K8 an invalid chunk aborts the transfer', async t => {
  const fails = async (why: RegExp, ...chunks: readonly SnapshotChunk[]): Promise<void> => {
    async function* sent(): AsyncGenerator<SnapshotChunk> {
      yield* chunks
    }
    await t.rejects(transfersOf().receive(message, sent()), { code: 'RAFT_SNAPSHOT_FAILED', message: why })
  }
  const [first, second] = [chunk(0, 3), chunk(3, 5)]
  const long = new Uint8Array(20)
  await fails(/damaged/, first, { ...second, crc32c: 1 })
  await fails(/missing/, first, chunk(4, 5))
  await fails(/missing/, first, { ...second, totalBytes: 6 })
  await fails(/more than the limit/, { ...first, totalBytes: 1001 })
  await fails(/longer than announced/, first, { ...second, bytes: long, crc32c: crc32c(long) })
  await fails(/ended at byte 3 of 5/, first)
})

import { createReadStream } from 'node:fs'
import { WaiterError } from '@waiter/base'
import { FileReplacement } from '@waiter/base/node'
import { type SnapshotHeader, SnapshotReader } from '@waiter/store/port'
import type { CommandContext } from '../context.ts'
import { cliError, EXIT } from '../errors.ts'
import { labelOf } from '../http/problems.ts'
import { numberOf } from '../http/waiter-api.ts'
import { printable } from '../output/printable.ts'
import { onlyCluster } from './cluster.ts'

/** Only the owner may read a snapshot file, because tokens can contain secrets. */
const MODE = 0o600
const PIECE_BYTES = 256 * 1024

/**
 * `waiter cluster snapshot FILE`: saves a snapshot. The file is replaced only once the snapshot is complete and
 * verified.
 */
export async function takeSnapshot(context: CommandContext, file: string): Promise<number> {
  const api = onlyCluster(context)
  const reader = new SnapshotReader()
  using replacement = writing(file, () => new FileReplacement(file, { mode: MODE, isDurable: true }))
  await api.takeSnapshot(async piece => {
    reader.push(piece)
    writing(file, () => replacement.write(piece))
  })
  reader.finish()
  writing(file, () => replacement.commit())
  context.io.out(printable(`${reader.keys.size} entries of ${labelOf(api.cluster)} are in ${file}.`))
  return EXIT.ok
}

/** `waiter cluster restore FILE`: verifies a snapshot file and restores it into the cluster. */
export async function restoreSnapshot(
  context: CommandContext,
  file: string,
  { force = false }: { readonly force?: boolean },
): Promise<number> {
  const api = onlyCluster(context)
  const { header, bytes } = await checkSnapshot(file)
  const restored = await api.restoreSnapshot({ bytes, open: () => readPieces(file, bytes) }, force)
  const removed = numberOf(restored, 'removed')
  const pieces = numberOf(restored, 'pieces')
  const how = pieces > 1 ? ` (in ${pieces} pieces: it was too large to take effect all at once)` : ''
  context.io.out(
    printable(
      `${numberOf(restored, 'written')} entries of cluster ${header.cluster} as of ${header.created} are in ` +
        `${labelOf(api.cluster)}${removed === 0 ? '' : `; ${removed} others were removed`}${how}.`,
    ),
  )
  return EXIT.ok
}

/**
 * `waiter cluster recover`: after Redis has lost tokens, makes Waiter write them back to Redis. With `--accept-loss`,
 * Waiter drops them instead.
 */
export async function recoverTokens(
  context: CommandContext,
  { acceptLoss = false }: { readonly acceptLoss?: boolean },
): Promise<number> {
  const api = onlyCluster(context)
  const count = numberOf(await api.recoverTokens(acceptLoss), acceptLoss ? 'dropped' : 'written')
  const cluster = labelOf(api.cluster)
  const tokens = `${count} lost ${count === 1 ? 'token' : 'tokens'}`
  const done = acceptLoss ? `Dropped ${tokens} from ${cluster}.` : `Wrote ${tokens} from ${cluster} back to Redis.`
  context.io.out(printable(count === 0 ? `No token is lost in ${cluster}. Nothing was changed.` : done))
  return EXIT.ok
}

async function checkSnapshot(file: string): Promise<{ readonly header: SnapshotHeader; readonly bytes: number }> {
  const reader = new SnapshotReader()
  let bytes = 0
  try {
    for await (const piece of readPieces(file) as AsyncIterable<Buffer>) {
      reader.push(piece)
      bytes += piece.length
    }
  } catch (error) {
    if (error instanceof WaiterError) throw error
    throw cliError('document', `cannot read ${file}: ${(error as Error).message}`, error)
  }
  return { header: reader.finish(), bytes }
}

/**
 * Streams at most `bytes` bytes of a snapshot file, so that only the verified part is uploaded even if the file grows
 * afterwards.
 */
function readPieces(file: string, bytes: number = Number.POSITIVE_INFINITY) {
  return createReadStream(file, { highWaterMark: PIECE_BYTES, end: bytes - 1 })
}

/**
 * Runs `step`, an access to the snapshot file. If it fails, the error names the file, so that the user does not suspect
 * the cluster.
 */
function writing<T>(file: string, step: () => T): T {
  try {
    return step()
  } catch (error) {
    throw cliError('document', `cannot write ${file}: ${(error as Error).message}`, error)
  }
}

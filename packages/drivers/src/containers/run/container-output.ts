import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sleep } from '@waiter/base'
import { parseJson } from '../../parse-json.ts'
import type { InstanceContext } from '../../process/instance.ts'
import { OUTPUT_NAMES } from '../../process/spawn/spawn-shell.ts'
import type { EngineClient } from '../api/engine-client.ts'
import { LOG_START, LogCursor, type LogFrame, type LogPosition, splitFrames } from './log-frames.ts'

const POSITION_FILE = '.copied.json'
/** Limits the copying to about 4 MB a second for each container, because this process may be the leader. */
const BYTES_PER_MS = 4_000

export interface OutputCopy {
  readonly client: EngineClient
  readonly context: InstanceContext
  /** The container's path in the API. */
  readonly path: string
  readonly sandbox: string
  readonly signal: AbortSignal
}

/**
 * Copies a container's output into the files `stdout` and `stderr` of its instance, where rotation, the archive and the
 * API find it as they find that of a process. It continues where an earlier call, or an earlier Waiter, has stopped.
 * Resolves when the container has exited and all is copied.
 *
 * @throws if the connection or the disk fails
 */
export async function copyOutput({ client, context, path, sandbox, signal }: OutputCopy): Promise<void> {
  const cursor = new LogCursor(readPosition(sandbox))
  const query = { follow: true, stdout: true, stderr: true, timestamps: true, since: cursor.since || undefined }
  const response = await client.stream({ method: 'GET', path: `${path}/logs`, query, signal })
  let pending: Buffer = Buffer.alloc(0)
  for await (const chunk of response as AsyncIterable<Buffer>) {
    if (context.isClosed()) return
    const { frames, rest } = splitFrames(Buffer.concat([pending, chunk]))
    pending = rest
    const news = frames.filter(frame => cursor.take(frame))
    if (news.length > 0) write(sandbox, news, cursor.position)
    if (chunk.length >= BYTES_PER_MS) await sleep(context.clock, chunk.length / BYTES_PER_MS, signal)
  }
}

/** Saves the position after the output, so a crash may repeat some lines, but loses none. */
function write(sandbox: string, frames: readonly LogFrame[], position: LogPosition): void {
  for (const name of OUTPUT_NAMES) {
    const pieces = frames.filter(({ stream }) => stream === name).map(({ bytes }) => bytes)
    if (pieces.length > 0) appendFileSync(join(sandbox, name), Buffer.concat(pieces))
  }
  writeFileSync(join(sandbox, POSITION_FILE), JSON.stringify(position))
}

function readPosition(sandbox: string): LogPosition {
  try {
    const position = parseJson(readFileSync(join(sandbox, POSITION_FILE), 'utf8')) as LogPosition
    return [...position.stdout, ...position.stderr].every(Number.isSafeInteger) ? position : LOG_START
  } catch {
    return LOG_START
  }
}

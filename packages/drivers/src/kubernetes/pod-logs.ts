import type { InstanceId } from '@waiter/base'
import { type LogEntry, type LogPiece, type LogRange, schedulerError } from '@waiter/schedulers'
import { LOG_PIECE_BYTES_MAX } from '@waiter/schedulers/driver'
import { APP_CONTAINER } from '@waiter/services'
import type { ApiClient } from './api/api-client.ts'
import { hasReason } from './api/api-error.ts'
import { objectPath } from './api/paths.ts'
import type { PodFacts } from './state/read-pod.ts'

/** The limit on bytes read from a container's log. It is well above the 10 MiB that Kubernetes keeps by default. */
export const LOG_BYTES_MAX: number = 32 * 1024 * 1024
const READ_MS_MAX = 30_000

/** Identifies an instance, which is one run of a pod's container. */
export interface PodRun {
  readonly pod: PodFacts
  readonly instanceId: InstanceId
}

/**
 * Lists an instance's log files. Kubernetes merges both output streams of a container, so `stdout` has all output and
 * `stderr` is empty.
 */
export async function listPodLogs(api: ApiClient, run: PodRun, path: string): Promise<readonly LogEntry[]> {
  if (path !== '') throw noSuchPath(path)
  const { size } = await readWhole(api, run, { offset: 0, length: 0 })
  return [
    { name: 'stdout', type: 'file', size, path: 'stdout' },
    { name: 'stderr', type: 'file', size: 0, path: 'stderr' },
  ]
}

export async function readPodLog(api: ApiClient, run: PodRun, path: string, range: LogRange): Promise<LogPiece> {
  if (path === 'stderr') return { content: new Uint8Array(), size: 0 }
  if (path !== 'stdout') throw noSuchPath(path)
  return await readWhole(api, run, { ...range, length: Math.min(range.length, LOG_PIECE_BYTES_MAX) })
}

/** Reads the whole log and keeps only the requested range, because the API does not support byte ranges. */
async function readWhole(api: ApiClient, run: PodRun, { offset, length }: LogRange): Promise<LogPiece> {
  const { pod, instanceId } = run
  const isPrevious = pod.runs.at(-1)?.instanceId !== instanceId
  const query = { container: APP_CONTAINER, limitBytes: LOG_BYTES_MAX, previous: isPrevious ? 'true' : undefined }
  const path = `${objectPath('pods', pod)}/log`
  const pieces: Buffer[] = []
  let size = 0
  try {
    const response = await api.open(path, query, AbortSignal.timeout(READ_MS_MAX))
    for await (const chunk of response as AsyncIterable<Buffer>) {
      const piece = chunk.subarray(Math.max(0, offset - size), Math.max(0, offset + length - size))
      if (piece.length > 0) pieces.push(piece)
      size += chunk.length
    }
  } catch (cause) {
    if (!hasReason(cause, 'NotFound') && !hasReason(cause, 'BadRequest')) throw cause
    throw schedulerError('WTR_NO_SUCH_INSTANCE', `Kubernetes has no log of instance ${instanceId} any more.`, cause)
  }
  return { content: Buffer.concat(pieces), size }
}

function noSuchPath(path: string): Error {
  return schedulerError('WTR_BAD_PATH', `There is no ${path}; there are stdout and stderr.`)
}

import type { ServiceId } from '@waiter/base'
import {
  type InstanceRef,
  type LogEntry,
  type LogPiece,
  type LogRange,
  type OutputSource,
  schedulerError,
} from '@waiter/schedulers'
import { LOG_PIECE_BYTES_MAX } from '@waiter/schedulers/driver'
import type { ApiClient } from '../api/api-client.ts'
import type { ClusterCache } from '../state/cluster-cache.ts'
import { ownPods } from '../state/kube-service.ts'
import type { LastOutput, Tail } from './last-output.ts'
import { noLog, type PodRun, readContainerLog } from './read-container-log.ts'

const READ_MS_MAX = 30_000

export interface PodLogsOptions {
  readonly api: ApiClient
  readonly cache: ClusterCache
  readonly lastOutput: LastOutput
}

/**
 * Shows the logs of instances as files. Kubernetes merges both output streams of a container, so `stdout` has all output
 * and `stderr` is empty. When Kubernetes has no log any more, `stdout` is the last output that Waiter has kept.
 */
export class PodLogs {
  readonly #options: PodLogsOptions

  constructor(options: PodLogsOptions) {
    this.#options = options
  }

  listKept(serviceIds: readonly ServiceId[]): readonly OutputSource[] {
    return this.#options.lastOutput.list(serviceIds)
  }

  async list(instance: InstanceRef, path: string): Promise<readonly LogEntry[]> {
    if (path !== '') throw noSuchPath(path)
    const { size } = await this.read(instance, 'stdout', { offset: 0, length: 0 })
    return [
      { name: 'stdout', type: 'file', size, path: 'stdout' },
      { name: 'stderr', type: 'file', size: 0, path: 'stderr' },
    ]
  }

  async read(instance: InstanceRef, path: string, { offset, length }: LogRange): Promise<LogPiece> {
    const { api, lastOutput } = this.#options
    const { instanceId } = instance
    const run = this.#findRun(instance)
    const kept = lastOutput.find(instance)
    if (run === undefined && kept === undefined) throw noLog(instanceId)
    if (path === 'stderr') return { content: new Uint8Array(), size: 0 }
    if (path !== 'stdout') throw noSuchPath(path)
    const range = { offset, length: Math.min(length, LOG_PIECE_BYTES_MAX) }
    try {
      if (run === undefined) throw noLog(instanceId)
      lastOutput.noteRead(instanceId)
      return await readRange(api, run, range)
    } catch (error) {
      // Look again, because the pod may have gone during the call.
      const tail = lastOutput.find(instance)
      if (tail === undefined) throw error
      return readTail(tail, range)
    }
  }

  #findRun({ serviceId, instanceId }: InstanceRef): PodRun | undefined {
    const service = this.#options.cache.services.get(serviceId)
    const entry = service && ownPods(service).find(({ facts }) => facts.runs.some(run => run.instanceId === instanceId))
    return entry && { pod: entry.facts, instanceId }
  }
}

/** Reads the whole log and keeps only the requested range, because the API does not support byte ranges. */
async function readRange(api: ApiClient, run: PodRun, { offset, length }: LogRange): Promise<LogPiece> {
  const pieces: Buffer[] = []
  let size = 0
  for await (const chunk of readContainerLog(api, run, {}, AbortSignal.timeout(READ_MS_MAX))) {
    const piece = chunk.subarray(Math.max(0, offset - size), Math.max(0, offset + length - size))
    if (piece.length > 0) pieces.push(piece)
    size += chunk.length
  }
  return { content: Buffer.concat(pieces), size }
}

function readTail({ bytes, dropped }: Tail, { offset, length }: LogRange): LogPiece {
  return { content: bytes.subarray(offset, offset + length), size: bytes.length, dropped }
}

function noSuchPath(path: string): Error {
  return schedulerError('WTR_BAD_PATH', `There is no ${path}; there are stdout and stderr.`)
}

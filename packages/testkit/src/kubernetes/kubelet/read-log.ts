import { readFile } from 'node:fs/promises'
import type { Pod } from '../objects.ts'
import { badRequest } from '../status-error.ts'
import type { PodWorker } from './pod-worker.ts'

/** Returns a container's output, as the pod's `log` subresource does. */
export async function readLog(pod: Pod, worker: PodWorker | undefined, query: URLSearchParams): Promise<Buffer> {
  const { name } = pod.metadata
  const wanted = query.get('container') ?? pod.spec.containers[0]?.name ?? ''
  const container = worker?.containers.find(({ status }) => status.name === wanted)
  if (!pod.spec.containers.some(one => one.name === wanted))
    throw badRequest(`container ${wanted} is not valid for pod ${name}`)
  const { state, restartCount = 0, lastState } = container?.status ?? {}
  const isPrevious = query.get('previous') === 'true'
  if (isPrevious && lastState?.terminated === undefined)
    throw badRequest(`previous terminated container "${wanted}" in pod "${name}" not found`)
  const hasOutput = state?.waiting === undefined || lastState?.terminated !== undefined
  if (container === undefined || !hasOutput) {
    const reason = state?.waiting?.reason ?? 'ContainerCreating'
    throw badRequest(`container "${wanted}" in pod "${name}" is waiting to start: ${reason}`)
  }
  const restart = isPrevious && state?.waiting === undefined ? restartCount - 1 : restartCount
  const text = await readFile(container.logFile(Math.max(0, restart))).catch(() => Buffer.alloc(0))
  return cut(text, query)
}

function cut(text: Buffer, query: URLSearchParams): Buffer {
  const tailLines = query.get('tailLines')
  const limitBytes = query.get('limitBytes')
  const tail = tailLines === null ? text : text.subarray(findTail(text, Number(tailLines)))
  return limitBytes === null ? tail : tail.subarray(0, Number(limitBytes))
}

/** Returns the offset at which the last `lines` lines begin. */
function findTail(text: Buffer, lines: number): number {
  if (lines === 0) return text.length
  let start = text.length
  for (let left = text.at(-1) === NEWLINE ? lines + 1 : lines; left > 0; left--) {
    const found = start === 0 ? -1 : text.lastIndexOf(NEWLINE, start - 1)
    if (found < 0) return 0
    start = found
  }
  return start + 1
}

const NEWLINE = 10

import { BoundedMap, type InstanceId, type ServiceId } from '@waiter/base'
import type { InstanceRef, OutputSource } from '@waiter/schedulers'
import type { ApiClient } from '../api/api-client.ts'
import type { LeaderContext } from '../context.ts'
import type { PodFacts, Run, RunEnd } from '../state/read-pod.ts'
import { isPrevious, type PodRun, readContainerLog } from './read-container-log.ts'

/** How much of the end of its log is kept for each instance. */
export const LAST_OUTPUT_BYTES_MAX: number = 64 * 1024
const LAST_OUTPUT_LINES_MAX = 1_000
/** The limits on instances whose output is kept: for each service, and in all. The oldest are dropped. */
export const LAST_OUTPUT_INSTANCES_MAX = 16
export const LAST_OUTPUT_TOTAL_MAX = 1_000
/** The limit on logs that are copied at once. Each needs a connection. A drain ends at most 110 pods by default. */
const LAST_OUTPUT_COPIES_MAX = 256
/** A copy ends when the container does. This limit is for a kubelet that stops answering. */
const COPY_MS_MAX = 3_600_000
const LINE_FEED = 0x0a

/** The end of an instance's log. */
export interface Tail {
  readonly bytes: Buffer
  /** The number of bytes that were read before these. */
  readonly dropped: number
}

interface Kept extends OutputSource {
  tail: Tail | undefined
}

export interface LastOutputOptions extends LeaderContext {
  readonly api: ApiClient
}

/**
 * Keeps the last lines of ended instances in memory, because Kubernetes deletes a log with its pod. A terminating pod's
 * log is followed until its container exits, so the copy includes what the application prints while it shuts down.
 */
export class LastOutput {
  readonly #options: LastOutputOptions
  readonly #kept = new BoundedMap<InstanceId, Kept>(LAST_OUTPUT_TOTAL_MAX)
  /** The instances whose logs users have read. They may be following them, by positions in the whole log. */
  readonly #read = new BoundedMap<InstanceId, true>(LAST_OUTPUT_TOTAL_MAX)
  /** The pod states that have been copied, so that a copy which the limits have dropped is not made again. */
  readonly #seen = new BoundedMap<string, true>(10 * LAST_OUTPUT_TOTAL_MAX)
  #copies = 0

  constructor(options: LastOutputOptions) {
    this.#options = options
  }

  find({ serviceId, instanceId }: InstanceRef): Tail | undefined {
    const kept = this.#kept.get(instanceId)
    return kept?.serviceId === serviceId ? kept.tail : undefined
  }

  list(serviceIds: readonly ServiceId[]): readonly OutputSource[] {
    return [...this.#kept.values()].filter(
      ({ serviceId, tail }) => tail !== undefined && serviceIds.includes(serviceId),
    )
  }

  noteRead(instanceId: InstanceId): void {
    this.#read.setNewest(instanceId, true)
  }

  /** Starts to copy the logs of the pod's runs that have ended or are about to. It never waits and never throws. */
  notePod(pod: PodFacts): void {
    if (pod.isNodeLost) return
    for (const run of pod.runs) if (run.end !== null || pod.isTerminating) this.#start(pod, run)
  }

  #start(pod: PodFacts, { instanceId, startedAtMs, end }: Run): void {
    const run = { pod, instanceId }
    // The kubelet may restart a container before it reports the exit, and then answers with the log of the next run. So
    // a run is copied again once the pod's status shows it as the previous one, and the first copy is dropped.
    const state = `${instanceId} ${isPrevious(run)}`
    const known = this.#kept.get(instanceId)
    if (known !== undefined) known.tail ??= tailOfStatus(end)
    if (this.#seen.has(state) || this.#copies >= LAST_OUTPUT_COPIES_MAX) return
    this.#seen.set(state, true)
    const endedAtMs = end?.atMs || this.#options.clock.wallMs()
    const kept: Kept = {
      serviceId: pod.serviceId,
      instanceId,
      startedAtMs,
      endedAtMs,
      tail: tailOfStatus(end),
    }
    this.#kept.set(instanceId, kept)
    const siblings = [...this.#kept].filter(([, { serviceId }]) => serviceId === pod.serviceId)
    for (const [id] of siblings.slice(0, -LAST_OUTPUT_INSTANCES_MAX)) this.#kept.delete(id)
    this.#copies += 1
    void this.#copy(run, kept, end === null).finally(() => {
      this.#copies -= 1
    })
  }

  async #copy(run: PodRun, kept: Kept, isRunning: boolean): Promise<void> {
    const { api, signal, log } = this.#options
    const query = {
      follow: isRunning ? 'true' : undefined,
      tailLines: this.#read.has(run.instanceId) ? undefined : LAST_OUTPUT_LINES_MAX,
    }
    const end = new AbortController()
    const abort = (): void => end.abort()
    const timer = setTimeout(abort, COPY_MS_MAX).unref()
    signal.addEventListener('abort', abort)
    let tail: Tail = { bytes: Buffer.alloc(0), dropped: 0 }
    try {
      for await (const chunk of readContainerLog(api, run, query, end.signal)) {
        tail = appendToTail(tail, chunk)
        kept.tail = tail
      }
      kept.tail ??= tail
    } catch (error) {
      if (!signal.aborted)
        log.debug({ err: error, instanceId: run.instanceId }, 'could not keep the last output of a pod')
    } finally {
      clearTimeout(timer)
      signal.removeEventListener('abort', abort)
    }
  }
}

/** Returns the last lines of a failed run from its pod's status. They serve if the log is gone before it is copied. */
function tailOfStatus(end: RunEnd | null): Tail | undefined {
  return end?.output ? { bytes: Buffer.from(end.output), dropped: 0 } : undefined
}

/** Appends bytes, and drops whole lines from the start to stay within the limit. Only a longer line is cut. */
function appendToTail(tail: Tail, chunk: Buffer): Tail {
  const all = Buffer.concat([tail.bytes, chunk])
  const excess = all.length - LAST_OUTPUT_BYTES_MAX
  if (excess <= 0) return { ...tail, bytes: all }
  const lineStart = all.indexOf(LINE_FEED, excess - 1) + 1
  const start = lineStart === 0 || lineStart === all.length ? excess : lineStart
  // Copy the bytes, because a view would keep the dropped ones in memory.
  return { bytes: Buffer.from(all.subarray(start)), dropped: tail.dropped + start }
}

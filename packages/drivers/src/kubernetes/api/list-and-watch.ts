import { type CancelTimer, type Millis, sleep } from '@waiter/base'
import { computeRetryDelayMs, readLines } from '@waiter/schedulers/driver'
import type { ApiContext } from '../context.ts'
import { ApiError, hasStatus } from './api-error.ts'
import type { KubeObject, ObjectList, Status } from './objects.ts'

/** The page size of lists. Small pages keep memory use low and the event loop responsive. */
const PAGE_OBJECTS_MAX = 250
/** A watch that ends within this time without an event counts as failed, so that it is not reopened in a tight loop. */
const WATCH_MS_MIN = 1_000
const EXPIRED = 410

export interface ListAndWatchOptions<T extends KubeObject> extends Pick<ApiContext, 'api' | 'times' | 'clock'> {
  readonly path: string
  readonly labelSelector: string
  /** Called for an added or changed object. If it comes from a list, `listedAtMs` is the start time of that list. */
  onChange(object: T, listedAtMs?: Millis): void
  onDeleted(uid: string): void
  /** Called when a list is complete. Objects that have not been reported since `listedAtMs` no longer exist. */
  onListed(listedAtMs: Millis): void
  /** Reports a failure of the watch, or null when the watch has recovered. */
  onProblem(problem: Error | null): void
}

interface WatchEvent<T> {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK' | 'ERROR'
  readonly object: T & Status
}

/** Follows all objects of one kind: it lists them, then watches for changes, and recovers from every failure. */
export class ListAndWatch<T extends KubeObject> {
  readonly #options: ListAndWatchOptions<T>
  #version = ''
  #nextListMs: Millis = Number.NEGATIVE_INFINITY
  /**
   * True if the last watch failed or delivered no event. The API server may then have been restored from a backup, and
   * may not know the resource version (`#version`) from which the watch resumes.
   */
  #isInDoubt = false
  #failures = 0
  /** Interrupts the current watch or back-off. */
  #interrupt = new AbortController()
  #cancelEcho: CancelTimer | undefined

  constructor(options: ListAndWatchOptions<T>) {
    this.#options = options
  }

  /**
   * Call this before writing an object to Kubernetes. Every write causes a watch event, so if none arrives in time, the
   * watch is considered stalled and is reopened.
   */
  expectEvent(): void {
    this.#cancelEcho ??= this.#options.clock.schedule(this.#options.times.echoMs, () => {
      this.#cancelEcho = undefined
      this.#interrupt.abort()
    })
  }

  listAgain(): void {
    this.#nextListMs = Number.NEGATIVE_INFINITY
    this.#interrupt.abort()
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options
    signal.addEventListener('abort', () => this.#interrupt.abort(), { once: true })
    while (!signal.aborted) {
      this.#interrupt = new AbortController()
      let waitMs = 0
      try {
        if (clock.nowMs() >= this.#nextListMs || (await this.#isVersionFromFuture())) await this.#list()
        await this.#watch()
      } catch (error) {
        if (!signal.aborted) this.#fail(error as Error)
        if (error instanceof ApiError) waitMs = error.retryAfterMs
      }
      if (this.#failures > 0) waitMs = Math.max(waitMs, computeRetryDelayMs(this.#failures))
      this.#failures += 1
      await sleep(clock, waitMs, this.#interrupt.signal)
    }
    this.#cancelEcho?.()
  }

  #fail(error: Error): void {
    this.#isInDoubt = true
    if (hasStatus(error, EXPIRED)) this.#nextListMs = Number.NEGATIVE_INFINITY
    else if (!hasStatus(error, 429)) this.#options.onProblem(error)
  }

  /**
   * Whether our resource version is newer than the API server's, which means that etcd was restored from a backup. A
   * watch from such a version would succeed but deliver no events.
   */
  async #isVersionFromFuture(): Promise<boolean> {
    if (!this.#isInDoubt) return false
    const { metadata } = await this.#options.api.get<ObjectList<T>>(this.#options.path, { limit: 1 })
    return Number(metadata.resourceVersion) < Number(this.#version)
  }

  /** Lists with a consistent read. With `resourceVersion=0` the server could use a stale cache and ignore paging. */
  async #list(): Promise<void> {
    const { api, path, labelSelector, clock, times, onChange, onListed } = this.#options
    const listedAtMs = clock.nowMs()
    this.#nextListMs = Number.NEGATIVE_INFINITY
    let next: string | undefined
    do {
      const page = await api.get<ObjectList<T>>(path, { labelSelector, limit: PAGE_OBJECTS_MAX, continue: next })
      for (const object of page.items ?? []) onChange(object, listedAtMs)
      this.#version = page.metadata.resourceVersion
      next = page.metadata.continue || undefined
    } while (next !== undefined)
    this.#nextListMs = listedAtMs + times.listEveryMs
    onListed(listedAtMs)
  }

  async #watch(): Promise<void> {
    const { api, path, labelSelector, times, clock, onProblem } = this.#options
    const interrupt = this.#interrupt
    const silence = setTimeout(() => interrupt.abort(), times.silenceMs)
    const watch = { watch: 'true', allowWatchBookmarks: 'true', timeoutSeconds: times.watchSecs }
    const query = { labelSelector, resourceVersion: this.#version, ...watch }
    const beganMs = clock.nowMs()
    this.#isInDoubt = true
    try {
      const response = await api.open(path, query, interrupt.signal)
      onProblem(null)
      for await (const line of readLines(response)) {
        silence.refresh()
        this.#apply(parseEvent(line))
      }
    } catch (error) {
      if (!interrupt.signal.aborted) throw error
      this.#isInDoubt = true
    } finally {
      clearTimeout(silence)
      if (clock.nowMs() - beganMs >= WATCH_MS_MIN) this.#failures = 0
    }
  }

  #apply({ type, object }: WatchEvent<T>): void {
    if (type === 'ERROR')
      throw new ApiError(`Kubernetes ended a watch: ${object.message}`, { httpStatus: object.code ?? 0 })
    const { resourceVersion, uid } = object.metadata
    if (Number(resourceVersion) < Number(this.#version)) this.listAgain()
    this.#version = resourceVersion
    this.#isInDoubt = false
    if (type === 'BOOKMARK') return
    this.#failures = 0
    this.#cancelEcho?.()
    this.#cancelEcho = undefined
    if (type === 'DELETED') this.#options.onDeleted(uid)
    else this.#options.onChange(object)
  }
}

/** Parses a watch event. It hides the `SyntaxError`, which would quote the line and could leak a pod's environment. */
function parseEvent<T>(line: string): WatchEvent<T> {
  try {
    return JSON.parse(line) as WatchEvent<T>
  } catch {
    throw new ApiError('A watch of Kubernetes sent a line that is not JSON', { httpStatus: 0 })
  }
}

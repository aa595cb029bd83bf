import { schedulerError } from './errors.ts'
import type { EngineStatus, SchedulerEvent, ServiceRecord } from './scheduler.ts'

/** The queue limit per watcher. When it is exceeded, the events are dropped and replaced by a full listing. */
const WATCH_QUEUE_EVENTS_MAX = 32_768
/** The limit on concurrent watchers, so that leaked watchers cannot exhaust memory. */
const WATCHERS_MAX = 128

interface EventHubOptions {
  /** If false, watchers wait for `setReady` before they get their first listing. */
  readonly isReady?: boolean
  readonly describeEngine?: () => EngineStatus | undefined
}

/**
 * Fans events out to watchers, each with a bounded queue.
 *
 * If a watcher falls more than {@link WATCH_QUEUE_EVENTS_MAX} events behind, its queue is replaced by a new listing. It
 * misses intermediate states but not the final one, and memory stays bounded. The listing is taken when the watcher
 * reads it, so there is no gap between the listing and the following events.
 */
export class EventHub {
  readonly #listing: () => SchedulerEvent
  readonly #watchers = new Set<Watcher>()
  #closed = false
  #isReady: boolean

  constructor(list: () => readonly ServiceRecord[], { isReady = true, describeEngine }: EventHubOptions = {}) {
    this.#listing = () => {
      const engine = describeEngine?.()
      return { kind: 'listing', services: list(), ...(engine && { engine }) }
    }
    this.#isReady = isReady
  }

  setReady(): void {
    if (!this.#isReady) this.relist()
  }

  /** Gives every watcher a new listing in place of the events that it has not read. */
  relist(): void {
    this.#isReady = true
    for (const watcher of this.#watchers) watcher.relist()
  }

  /** Sends an event to every watcher. */
  publish(event: SchedulerEvent): void {
    if (this.#isReady) for (const watcher of this.#watchers) watcher.push(event)
  }

  /**
   * Opens a watch that yields a listing, then events. It ends when `signal` aborts or the hub closes.
   *
   * @throws WaiterError `WTR_TOO_MANY_WATCHERS`
   */
  watch(signal: AbortSignal): AsyncIterable<SchedulerEvent> {
    if (this.#watchers.size >= WATCHERS_MAX) {
      throw schedulerError(
        'WTR_TOO_MANY_WATCHERS',
        `The scheduler already has ${WATCHERS_MAX} watchers; end some of them first.`,
      )
    }
    const watcher = new Watcher(this.#listing, () => this.#watchers.delete(watcher))
    if (this.#closed || signal.aborted) {
      watcher.end()
      return watcher
    }
    this.#watchers.add(watcher)
    if (this.#isReady) watcher.relist()
    const onAbort = (): void => watcher.end()
    signal.addEventListener('abort', onAbort, { once: true })
    watcher.onEnd = () => signal.removeEventListener('abort', onAbort)
    return watcher
  }

  /** Ends all watches. Watches opened later end immediately. */
  close(): void {
    this.#closed = true
    for (const watcher of [...this.#watchers]) watcher.end()
  }
}

class Watcher implements AsyncIterableIterator<SchedulerEvent> {
  readonly #listing: () => SchedulerEvent
  readonly #remove: () => void
  #queue: SchedulerEvent[] = []
  /** The events being read, in reverse order so that `pop` works. `shift` would copy a long queue for each event. */
  #reading: SchedulerEvent[] = []
  #needsListing = false
  #ended = false
  #waiting: ((result: IteratorResult<SchedulerEvent>) => void)[] = []
  onEnd: () => void = () => undefined

  constructor(listing: () => SchedulerEvent, remove: () => void) {
    this.#listing = listing
    this.#remove = remove
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  push(event: SchedulerEvent): void {
    const waiter = this.#waiting.shift()
    if (waiter !== undefined) {
      waiter({ done: false, value: event })
      return
    }
    if (this.#needsListing) return // the listing to come includes it
    if (this.#queue.length + this.#reading.length >= WATCH_QUEUE_EVENTS_MAX) this.relist()
    else this.#queue.push(event)
  }

  relist(): void {
    const waiter = this.#waiting.shift()
    this.#queue = []
    this.#reading = []
    this.#needsListing = waiter === undefined
    waiter?.({ done: false, value: this.#listing() })
  }

  next(): Promise<IteratorResult<SchedulerEvent>> {
    if (this.#ended) return Promise.resolve({ done: true, value: undefined })
    if (this.#needsListing) {
      this.#needsListing = false
      return Promise.resolve({ done: false, value: this.#listing() })
    }
    if (this.#reading.length === 0) this.#reading = this.#queue.splice(0).reverse()
    const event = this.#reading.pop()
    if (event !== undefined) return Promise.resolve({ done: false, value: event })
    return new Promise(resolve => this.#waiting.push(resolve))
  }

  return(): Promise<IteratorResult<SchedulerEvent>> {
    this.end()
    return Promise.resolve({ done: true, value: undefined })
  }

  end(): void {
    if (this.#ended) return
    this.#ended = true
    this.#queue = []
    this.#reading = []
    this.#remove()
    this.onEnd()
    for (const waiter of this.#waiting.splice(0)) waiter({ done: true, value: undefined })
  }
}

import {
  type Clock,
  LeaderWriter,
  type LeaderWriterOptions,
  type Logger,
  type Millis,
  type RouterId,
  type ServiceId,
  WorkQueue,
  type WorkQueueOptions,
} from '@waiter/base'
import type { SourceToken } from '@waiter/protocol'
import type { Fence, InstanceRef, Scheduler } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import { EVERYBODY_MAX } from '@waiter/slots'
import { StoreMirror } from '@waiter/store/port'
import type { HistoryRecorder } from '../history/history-recorder.ts'
import type { ManagedService } from '../services/managed-service.ts'
import { hasOwnRequests } from '../services/router-load.ts'
import { MANY_SERVICES, nextBeatMs } from './common-beat.ts'
import { InstanceWatchers } from './instance-watchers.ts'
import type { LeaderOptions } from './leader-options.ts'
import type { LeaderSettings } from './leader-settings.ts'
import { ReviewQueue } from './review-queue.ts'
import type { RouterSession } from './router-session.ts'

/** The operations that `ServiceLifecycle` offers to the other parts of the leader. */
export interface ServiceCommands {
  /** Makes sure that the service runs. */
  need(definition: ServiceDefinition, sourceTokens: readonly SourceToken[]): void
  /** Like `need`, for a service that no request has asked for. `cause` is a sentence without its full stop. */
  startUnasked(definition: ServiceDefinition, sourceTokens: readonly SourceToken[], cause: string): void
  /** Starts a service because `root` lists its token in `wakes`. No request is expected for it. */
  startHeld(definition: ServiceDefinition, sourceTokens: readonly SourceToken[], root: string): void
  /** Computes the service's definition again, because one of its inputs has changed. */
  redefine(serviceId: ServiceId): void
  /** Chooses the service's scaling policy again, because one of its tokens has changed. */
  chooseScaling(service: ManagedService): void
  /** Drops a service that the scheduler no longer has. */
  forget(service: ManagedService): void
}

/** Sends a query to routers. Resolves to the responses that arrive in time, as unparsed JSON. */
export type AskRouters = (
  sessions: Iterable<RouterSession>,
  question: { readonly topic: string; readonly argumentJson: string },
  timeoutMs: number,
) => Promise<{ readonly answers: readonly { readonly answerJson: string }[] }>

type MirrorOptions<Value> = ConstructorParameters<typeof StoreMirror<Value>>[0]

/** The state that all parts of a leader share. It lasts for one term. */
export class LeaderState {
  readonly options: LeaderOptions
  readonly scheduler: Scheduler
  readonly fence: Fence
  readonly settings: LeaderSettings
  readonly clock: Clock
  readonly log: Logger
  readonly startedAtMs: Millis
  /** Until this time the leader stops no instance, because routers may not have reported yet. */
  readonly settledAtMs: Millis
  /** Only `ServiceLifecycle` adds and removes services. */
  readonly services: Map<ServiceId, ManagedService> = new Map()
  /** The attached routers. Only `RouterLifecycle` adds and removes them. */
  readonly sessions: Map<RouterId, RouterSession> = new Map()
  readonly reviews: ReviewQueue<ManagedService>
  readonly watchers: InstanceWatchers
  readonly askRouters: AskRouters
  /** Undefined if the leader keeps no history. */
  readonly recorder: HistoryRecorder | undefined
  /** The services that were not dormant at their last review. */
  readonly #awake = new WeakSet<ManagedService>()
  readonly #mirrors: { stop(): void }[] = []
  readonly #stopped = new AbortController()

  /** @param review reviews one service, and returns when its next review is due */
  constructor(
    options: LeaderOptions,
    review: (service: ManagedService, nowMs: Millis) => Millis,
    askRouters: AskRouters,
    recorder: HistoryRecorder | undefined,
  ) {
    this.recorder = recorder
    this.askRouters = askRouters
    this.options = options
    this.scheduler = options.scheduler
    this.fence = { term: options.term }
    this.settings = options.settings
    this.clock = options.clock
    this.log = options.log
    this.startedAtMs = options.clock.nowMs()
    this.settledAtMs = this.startedAtMs + options.settings.settleMs
    this.reviews = new ReviewQueue(options.clock, review, service => this.isDormant(service))
    this.watchers = new InstanceWatchers(this.services, task => options.clock.soon(task))
  }

  get isStopped(): boolean {
    return this.#stopped.signal.aborted
  }

  /** Aborts when the leader stops. Any number of calls may listen to it. */
  get signal(): AbortSignal {
    return AbortSignal.any([this.#stopped.signal])
  }

  /** The review after the last instance's end frees room for others, so a service counts as dormant only after that. */
  isDormant(service: ManagedService): boolean {
    return !this.#awake.has(service) && isDormant(service, this.clock)
  }

  noteReviewed(service: ManagedService): void {
    if (isDormant(service, this.clock)) this.#awake.delete(service)
    else this.#awake.add(service)
  }

  /** Queues the service for a review at the end of this turn of the event loop. */
  touch(service: ManagedService): void {
    // Ignore deleted services, because a scheduler call may complete after its service was deleted.
    if (this.services.get(service.id) !== service) return
    this.watchers.mark(service.id)
    this.reviews.touch(service)
  }

  /** Sends the service's state to the routers that subscribe to the service. */
  publish(service: ManagedService, except?: RouterSession): void {
    for (const routerId of service.subscribers.ids()) {
      const session = this.sessions.get(routerId)
      if (session !== except) session?.markDirty(service.id)
    }
  }

  /**
   * Sends a change that matters only for routing requests. A leader with many services postpones it for routers that
   * have never had a request for the service. In a large cluster, an overloaded leader does so for all that have none now.
   */
  publishIfUsed(service: ManagedService, routerIds: Iterable<RouterId>): void {
    const isStrained = this.sessions.size > EVERYBODY_MAX && this.reviews.isStrained
    const hasMany = this.services.size >= MANY_SERVICES
    for (const routerId of routerIds) {
      const session = this.sessions.get(routerId)
      const mayPostpone = isStrained || (hasMany && service.loads.of(routerId) === undefined)
      if (mayPostpone && service.successions.size === 0 && isIdleAt(service, routerId))
        session?.postpone(service.id, 'routing')
      else session?.markDirty(service.id)
    }
  }

  /** Notifies routers once that the drain time is nearly over, because WebSockets do not end by themselves. */
  sayGoodbye(service: ManagedService, leaving: { isClosing?: boolean }): void {
    if (leaving.isClosing) return
    leaving.isClosing = true
    this.publish(service)
  }

  /** Sends the queue lengths if routers need them to enforce `max-queue-length`. */
  publishWaiting(service: ManagedService, reporter?: RouterSession): void {
    if (service.observeWaiting()) this.publish(service, reporter)
  }

  /**
   * Makes routers abort their requests to an instance. All are notified, because any may have borrowed one of its
   * slots.
   */
  publishUnreachable(instance: InstanceRef): void {
    for (const session of this.sessions.values()) session.markUnreachable(instance)
  }

  /** Opens the writer of the records below a prefix of `STORE_PREFIXES`. It ends with the term. */
  openWriter(
    prefix: string,
    namedBy: 'token' | 'serviceId' | 'task',
    mirror?: LeaderWriterOptions['mirror'],
  ): LeaderWriter {
    const { store, ownStore = store, clock, log } = this.options
    const logFieldsOf = (name: string) => ({ [namedBy]: name })
    return new LeaderWriter({ store: ownStore, prefix, mirror, clock, signal: this.signal, log, logFieldsOf })
  }

  /** Opens a copy of the records below a prefix. The caller runs it, and it ends with the term. */
  openMirror<Value>(options: Omit<MirrorOptions<Value>, 'store' | 'log'>): StoreMirror<Value> {
    const mirror = new StoreMirror<Value>({ ...options, store: this.options.store, log: this.log })
    this.#mirrors.push(mirror)
    return mirror
  }

  /** Returns the delay of a write that is due in `leastMs`, and that may wait for the common beat after that. */
  delayToBeat(leastMs: Millis = 0): Millis {
    const nowMs = this.clock.nowMs()
    return this.services.size < MANY_SERVICES ? leastMs : nextBeatMs(nowMs + leastMs) - nowMs
  }

  /** Opens a work queue that ends with the term. */
  openQueue<Key = string>(options: Omit<WorkQueueOptions<Key>, 'clock' | 'signal'>): WorkQueue<Key> {
    return new WorkQueue({ ...options, clock: this.clock, signal: this.signal })
  }

  nextTurn(): Promise<void> {
    return new Promise(resolve => this.clock.soon(resolve))
  }

  /** Runs a task after a delay, unless the leader has stopped by then. */
  later(delayMs: number, task: () => void): void {
    this.clock.schedule(delayMs, () => {
      if (!this.isStopped) task()
    })
  }

  stop(): void {
    this.#stopped.abort()
    this.reviews.stop()
    this.watchers.close()
    for (const mirror of this.#mirrors) mirror.stop()
  }
}

/**
 * Returns true if the router has no requests for the service. A router that has not reported yet counts as busy,
 * because it has just asked for the service, unless it is a home router, which subscribes without a request.
 */
function isIdleAt({ loads, subscribers }: ManagedService, routerId: RouterId): boolean {
  const load = loads.of(routerId)
  return load === undefined ? subscribers.homes.includes(routerId) : !hasOwnRequests(load)
}

/**
 * Returns true if a service has no instance and nobody waits for one. A leader may know thousands of these, so work on
 * them comes after the work on all others.
 */
function isDormant(service: ManagedService, clock: Clock): boolean {
  if (service.requested + service.stopping > 0 || !service.isCreated || service.deletion !== undefined) return false
  return (
    service.successions.size + service.removals.size + service.staying().length === 0 &&
    !service.isAskedFor(clock.nowMs())
  )
}

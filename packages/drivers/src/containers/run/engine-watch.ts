import { sleep } from '@waiter/base'
import { obstacleOf, schedulerError } from '@waiter/schedulers'
import { computeRetryDelayMs, type PlatformOutage, Reachability, waitAtMost } from '@waiter/schedulers/driver'
import type { Obstacle } from '@waiter/services'
import type { InstanceContext } from '../../process/instance.ts'
import type { EngineClient } from '../api/engine-client.ts'
import { describeSilence } from '../api/engine-error.ts'
import { type EngineFacts, readEngineFacts } from './engine-facts.ts'

/** An engine that hangs keeps its connections open, so only a call shows the outage. */
const PING_EVERY_MS = 5_000
const PING_MS_MAX = 10_000
/** The containers are listed after this many pings, in case an event was lost. */
const PINGS_PER_LIST = 6
/** A local socket is cheap to try, and requests may be waiting for the engine. */
const RETRY_MS_MAX = 1_000
/** How long a start waits for the first contact. It is tried again after that. */
const FIRST_CONTACT_MS_MAX = 5_000

interface EngineEvent {
  readonly Action?: string
  readonly Actor?: { readonly Attributes?: { readonly name?: string } }
}

export interface EngineWatchOptions {
  readonly client: EngineClient
  readonly context: InstanceContext
  readonly signal: AbortSignal
  /** Prepares an engine that has just become reachable. No container starts until this and `list` have resolved. */
  prepare(facts: EngineFacts): Promise<void>
  /** Compares the engine's containers with the instances. */
  list(): Promise<void>
  onEvent(action: string, name: string): void
  onPing(): void
  onFailure(): void
  onOutageChange(): void
}

/** Follows the events of an engine, lists its containers after every gap, and knows whether it answers. */
export class EngineWatch {
  outage: PlatformOutage | null = null
  readonly #options: EngineWatchOptions
  readonly #reachability: Reachability
  readonly #firstContact = Promise.withResolvers<void>()
  #facts: EngineFacts | undefined
  #problem: Obstacle

  constructor(options: EngineWatchOptions) {
    const { clock, log } = options.context
    this.#options = options
    this.#reachability = new Reachability({ platform: 'containers', clock, log })
    this.#problem = {
      cause: 'engine-unreachable',
      message: `The container engine at ${options.client.socket} has not answered yet.`,
    }
  }

  start(): void {
    void this.#run()
  }

  /** @throws WaiterError `WTR_PLATFORM_UNREACHABLE` */
  async reach(): Promise<EngineFacts> {
    if (this.#facts === undefined)
      await waitAtMost(this.#options.context.clock, FIRST_CONTACT_MS_MAX, this.#firstContact.promise)
    if (this.#facts === undefined) throw schedulerError('WTR_PLATFORM_UNREACHABLE', this.#problem)
    return this.#facts
  }

  async #run(): Promise<void> {
    const { context, signal } = this.#options
    for (let failures = 0; !signal.aborted;) {
      const connection = new AbortController()
      const error = await this.#follow(AbortSignal.any([signal, connection.signal])).catch((cause: Error) => cause)
      connection.abort()
      failures = this.#facts === undefined ? failures + 1 : 1
      this.#facts = undefined
      if (error !== undefined && !signal.aborted) this.#noteFailure(error)
      this.#firstContact.resolve()
      await sleep(context.clock, Math.min(computeRetryDelayMs(failures), RETRY_MS_MAX), signal)
    }
  }

  /** Runs until the connection fails or the signal aborts. */
  async #follow(signal: AbortSignal): Promise<void> {
    await Promise.race([this.#readEvents(signal), this.#keepContact(signal)])
  }

  async #readEvents(signal: AbortSignal): Promise<never> {
    const { client, onEvent } = this.#options
    const call = { method: 'GET', path: '/events', query: { filters: { type: ['container'] } }, signal } as const
    for await (const { Action = '', Actor } of client.lines<EngineEvent>(call))
      onEvent(Action, Actor?.Attributes?.name ?? '')
    throw describeSilence(client.socket, new Error('it closed the connection'))
  }

  async #keepContact(signal: AbortSignal): Promise<void> {
    const { client, context, prepare, list, onPing } = this.#options
    const [facts] = await Promise.all([readEngineFacts(client, signal), list()])
    await prepare(facts)
    signal.throwIfAborted()
    this.#facts = facts
    this.#reachability.succeeded()
    this.#publish()
    this.#firstContact.resolve()
    for (let pings = 1; !signal.aborted; pings++) {
      await sleep(context.clock, PING_EVERY_MS, signal)
      await client.json({ method: 'GET', path: '/_ping', timeoutMs: PING_MS_MAX, signal })
      onPing()
      // The next ping tells whether a failure of this list was an outage.
      if (pings % PINGS_PER_LIST === 0) await list().catch(() => undefined)
    }
  }

  #noteFailure(error: Error): void {
    this.#problem = obstacleOf(error)
    this.#reachability.failed(error.message)
    this.#options.onFailure()
    this.#publish()
    // A failure counts as an outage only after a moment, and the next attempt on an engine that hangs takes long.
    void sleep(this.#options.context.clock, RETRY_MS_MAX, this.#options.signal).then(() => this.#publish())
  }

  #publish(): void {
    const { outage } = this.#reachability
    if (this.#options.signal.aborted || outage?.reason === this.outage?.reason) return
    this.outage = outage
    this.#options.onOutageChange()
  }
}

import { type Descriptor, type FixedAnswer, NO_WAKE_MS_MAX } from '@waiter/services'
import type { AccessLog } from '../access-log/access-log.ts'
import type { ServiceLogPart } from '../access-log/entries.ts'
import { LoggedExchange } from '../access-log/logged-exchange.ts'
import type { OwnAnswers } from '../errors/own-answers.ts'
import { ProxiedRequest } from '../request/proxied-request.ts'
import type { ProxiedRequestParts, RequestEnvironment } from '../request/request-environment.ts'
import { serviceFailureError } from '../services/request-errors.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import type { ServiceTable } from '../services/service-table.ts'

/** How long a request waits for the leader to say whether a service that this router does not follow is running. */
const FOLLOW_WAIT_MS = 250
/** A request gets the fixed answer if no slot is free for this long, because no instance is added for it. */
const SLOT_WAIT_MS = 5_000
/** Limits the requests of one service that wait for a slot. Further ones get the fixed answer. */
export const NO_WAKE_WAITING_MAX = 100

type Outcome = keyof ServiceTable['noWakeCounts']

export interface NoWakeOptions {
  readonly table: ServiceTable
  readonly environment: RequestEnvironment
  readonly ownAnswers: Pick<OwnAnswers, 'answerError' | 'headersOf'>
  readonly accessLog: AccessLog | undefined
  readonly createRequest: (parts: ProxiedRequestParts, environment: RequestEnvironment) => ProxiedRequest
}

/**
 * Serves the admitted requests that match a token's `no-wake` rules. A running service gets them without the leader
 * learning of them. For any other service, Waiter gives the rule's fixed answer.
 */
export class NoWakeRequests {
  readonly #options: NoWakeOptions
  readonly #environment: RequestEnvironment
  /** The fixed answers of the open requests that have not got theirs. */
  readonly #answers = new WeakMap<object, FixedAnswer>()
  readonly #logParts = new WeakMap<Descriptor, Partial<Record<Outcome, ServiceLogPart | undefined>>>()

  constructor(options: NoWakeOptions) {
    this.#options = options
    this.#environment = {
      ...options.environment,
      // The work behind a 202 would hold a slot and count as a request.
      asyncRequests: { accept: () => undefined },
      needService: ({ parts }) => this.serviceChanged(parts.runtime),
      onRequeued: () => undefined,
      mayHaveAsset: () => false,
    }
  }

  serve(parts: ProxiedRequestParts, answer: FixedAnswer): void {
    const { table } = this.#options
    const { exchange, runtime, descriptor } = parts
    if (runtime.isAwake || !table.follow(runtime.id)) {
      this.#serveNow(parts, answer)
      return
    }
    // The leader answers a subscription with the service, or with its removal.
    void table
      .until(() => runtime.isRemoved || table.statusOf(runtime.id).exists, FOLLOW_WAIT_MS)
      .then(() => {
        if (!exchange.isFinished)
          this.#serveNow({ ...parts, runtime: table.get(descriptor.serviceId) ?? runtime }, answer)
      })
  }

  /** Answers the queued requests of a service that has lost its last instance. */
  serviceChanged(runtime: ServiceRuntime | undefined): void {
    if (runtime?.unreported === undefined || runtime.isAwake) return
    for (const request of runtime.unreported.listWaiting())
      if (request instanceof ProxiedRequest) this.#answerQueued(request)
  }

  #serveNow(parts: ProxiedRequestParts, answer: FixedAnswer): void {
    const { table, environment } = this.#options
    const { runtime, descriptor, timeouts } = parts
    if (!runtime.isAwake) {
      this.#answer(parts, answer)
      table.forgetIfUnknown(runtime)
      return
    }
    const unreported = runtime.openUnreported()
    let cancelWait: (() => void) | undefined
    const load = unreported.createLoad(() => {
      cancelWait?.()
      if (this.#answers.delete(request)) table.noWakeCounts.forwarded += 1
    })
    const request = this.#options.createRequest(
      {
        ...parts,
        load,
        timeouts: { ...timeouts, totalTimeoutMs: Math.min(timeouts.totalTimeoutMs, NO_WAKE_MS_MAX) },
        logPart: this.#logPartOf(descriptor, 'forwarded'),
      },
      this.#environment,
    )
    load.request = request
    this.#answers.set(request, answer)
    request.start()
    if (!request.isWaiting) return
    // While ordinary requests wait too, the service is overloaded, and a monitor must see that.
    const endWait = (): void => {
      if (runtime.demanding > 0) cancelWait = environment.schedule(SLOT_WAIT_MS, endWait)
      else this.#answerQueued(request)
    }
    // Half of the queue stays free for ordinary requests.
    const waitingMax = Math.min(NO_WAKE_WAITING_MAX, runtime.definition.effective['max-queue-length'] / 2)
    if (unreported.listWaiting().length > waitingMax) this.#answerQueued(request)
    else cancelWait = environment.schedule(Math.min(SLOT_WAIT_MS, timeouts.queueTimeoutMs / 2), endWait)
  }

  #answerQueued(request: ProxiedRequest): void {
    const answer = this.#answers.get(request)
    if (answer === undefined || !request.isWaiting) return
    this.#answers.delete(request)
    const parts = request.leaveQueue()
    if (parts !== undefined) this.#answer(parts, answer)
  }

  #answer(parts: ProxiedRequestParts, { status, headers, body }: FixedAnswer): void {
    const { table, ownAnswers, accessLog } = this.#options
    const { runtime, descriptor, cid } = parts
    table.noWakeCounts.answered += 1
    let { exchange } = parts
    if (accessLog !== undefined) {
      const logged = new LoggedExchange(exchange, accessLog, { cid, type: 'waiter-proxy' })
      logged.meant = { service: this.#logPartOf(descriptor, 'answered') }
      logged.identity = parts.identity
      exchange = logged
    }
    const problem = runtime.summary?.problem
    if (!problem) {
      exchange.respond({ status, headers: [...ownAnswers.headersOf(parts, runtime.id), ...headers], body })
      return
    }
    // A service that cannot start is not asleep, and a monitor must see that.
    const error = serviceFailureError(runtime, {
      code: problem.key,
      message: problem.message,
      details: problem.details,
    })
    this.#options.environment.answerError({ parts: { ...parts, exchange }, context: parts, instanceId: null }, error)
  }

  #logPartOf(descriptor: Descriptor, outcome: Outcome): ServiceLogPart | undefined {
    const parts = this.#logParts.getOrInsertComputed(descriptor, () => ({}))
    parts[outcome] ??= this.#options.accessLog?.servicePart(descriptor, outcome)
    return parts[outcome]
  }
}

import type { FailureKind } from '@waiter/services'
import type { QueuedRequest } from '@waiter/slots'
import type { ServiceRoutes } from '../routes/service-routes.ts'
import type { InstanceOutcomes } from './instance-outcomes.ts'
import type { WorkMeter } from './work-meter.ts'

/** The counters that a proxied request updates. Those of its `ServiceRuntime` go to the leader. */
export interface RequestLoad {
  readonly counts: Record<'successful' | 'client-error' | 'generic-error' | 'instance-error', number>
  readonly work?: WorkMeter
  readonly routes?: ServiceRoutes | undefined
  readonly outcomes?: InstanceOutcomes
  refused: number
  clientErrors: number
  accept(nowMs: number): void
  finish(nowMs?: number): void
  record(isFailed: boolean, tookMs: number): void
  recordDelay(delayMs: number): void
  noteFailure(kind: FailureKind): void
}

/** The open `no-wake` requests of one service. They use its queue and its slots, but the leader must not count them. */
export class UnreportedRequests {
  readonly #open = new Set<{ readonly request: QueuedRequest | undefined }>()
  readonly #onEnd: () => void

  /** @param onEnd called when a request ends, because a load report may have shown its slot as in use */
  constructor(onEnd: () => void) {
    this.#onEnd = onEnd
  }

  get size(): number {
    return this.#open.size
  }

  listWaiting(): QueuedRequest[] {
    return [...this.#open].flatMap(({ request }) => (request?.isWaiting ? request : []))
  }

  /** Returns the counters for one request. Set their `request` before the request starts. */
  createLoad(onFinish: () => void): RequestLoad & { request: QueuedRequest | undefined } {
    const load = {
      request: undefined,
      counts: { successful: 0, 'client-error': 0, 'generic-error': 0, 'instance-error': 0 },
      refused: 0,
      clientErrors: 0,
      accept: (): void => void this.#open.add(load),
      finish: (): void => {
        this.#open.delete(load)
        onFinish()
        this.#onEnd()
      },
      record: (): void => undefined,
      recordDelay: (): void => undefined,
      noteFailure: (): void => undefined,
    }
    return load
  }
}

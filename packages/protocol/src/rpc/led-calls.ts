import type { ServiceError } from '@grpc/grpc-js'
import { WaiterError } from '@waiter/base'
import type { KeyValueServiceClient } from '../generated/waiter/v1/key_value.ts'
import { CALL_TIMEOUT_MS, type ClientCall, callUnary } from './call-unary.ts'
import type { ClientPool } from './client-pool.ts'
import { type ControlLocator, leaderChange } from './control-locator.ts'

/** How long a failed call waits for a leader change before it is retried. */
const NEWS_MS = 200
/** A call is not retried if less time than this remains before its deadline. */
const ATTEMPT_MS_MIN = 50
/** The gRPC error text for a call that was never sent. */
const NEVER_SENT = /^No connection established/

/** Begins a call of one of the store's methods. */
export type StartCall<Response> = ClientCall<KeyValueServiceClient, Response>

/**
 * Calls the leader, or another control node if the leader is unreachable. When the leader changes, a pending call is
 * retried at the new leader, because the old one may be partitioned and never respond.
 */
export class LedCalls {
  readonly #locator: ControlLocator
  readonly #clients: ClientPool<KeyValueServiceClient>

  constructor(locator: ControlLocator, clients: ClientPool<KeyValueServiceClient>) {
    this.#locator = locator
    this.#clients = clients
  }

  get generation(): number {
    return this.#locator.generation ?? 0
  }

  /** Makes a call with retries. @param mayRepeat decides whether to retry; it is called after every failed attempt */
  async call<Response>(start: StartCall<Response>, mayRepeat: (error: unknown) => boolean): Promise<Response> {
    const giveUpAtMs = performance.now() + CALL_TIMEOUT_MS
    for (;;) {
      const address = this.#locator.any()
      try {
        return await this.#attempt(address, start, giveUpAtMs - performance.now())
      } catch (error) {
        if (!mayRepeat(error) || !(await this.#isAnotherFound(address))) throw error
        if (giveUpAtMs - performance.now() < ATTEMPT_MS_MIN) throw error
      }
    }
  }

  async #isAnotherFound(asked: string): Promise<boolean> {
    const isFound = (): boolean => this.#locator.any() !== asked
    if (!isFound() && this.#locator.hasOthers) await leaderChange(this.#locator, NEWS_MS)
    return isFound()
  }

  async #attempt<Response>(address: string, start: StartCall<Response>, timeoutMs: number): Promise<Response> {
    const outdated = new AbortController()
    const wasLeader = this.#locator.leader() === address
    const unsubscribe = this.#locator.onLeader(() => {
      if (wasLeader && this.#locator.leader() !== address) outdated.abort()
    })
    try {
      const client = this.#clients.get(address)
      return await callUnary<Response>((...rest) => start(client, ...rest), timeoutMs, outdated.signal)
    } finally {
      unsubscribe()
    }
  }
}

/** Returns true if the call was never sent, so it had no effect. */
export function wasNeverSent(error: unknown): boolean {
  return isCodeOf(error, 'WTR_CONTROL_UNREACHABLE') && NEVER_SENT.test((error.cause as ServiceError).details)
}

/** Returns true if the call may succeed at another control node. */
export function mayDoElsewhere(error: unknown): boolean {
  return isCodeOf(error, 'WTR_CONTROL_UNREACHABLE') || isCodeOf(error, 'WTR_STORE_UNAVAILABLE')
}

function isCodeOf(error: unknown, code: string): error is WaiterError {
  return error instanceof WaiterError && error.code === code
}

import { type OnceOutcome, type Outcome, type Write, WriteSession } from '@waiter/store/port'
import type { CompareAndSetResponse, OpenSessionResponse } from '../generated/waiter/v1/key_value.ts'
import { type LedCalls, mayDoElsewhere, wasNeverSent } from './led-calls.ts'

/**
 * The session id that a control node returns if it has no write sessions (which make retried writes apply only once),
 * because it has its own store.
 */
const NO_SESSION = 0

/**
 * Sends one router's writes. Each has an id within the router's session, so it can be retried at the next leader after
 * a crash or a partition, and is still applied only once.
 */
export class RemoteWrites {
  readonly #calls: LedCalls
  readonly #session: WriteSession

  constructor(calls: LedCalls) {
    this.#calls = calls
    // Open a new session after the cluster is restored from a backup, because it then reuses session ids and would
    // return another router's results.
    this.#session = new WriteSession({ open: () => this.#openSession(), generation: () => calls.generation })
  }

  compareAndSet(write: Write): Promise<Outcome> {
    return this.#session.write((session, sequence) => this.#attempt(write, { session, sequence }))
  }

  async #attempt(write: Write, id: { readonly session: number; readonly sequence: number }): Promise<OnceOutcome> {
    let mayHaveHappened = false
    const response = await this.#calls.call<CompareAndSetResponse>(
      (client, ...rest) => {
        const named = id.session === NO_SESSION ? undefined : { ...id, firstPending: this.#session.firstPending }
        return client.compareAndSet({ ...write, id: named }, ...rest)
      },
      error => {
        if (wasNeverSent(error)) return true
        mayHaveHappened = true
        return id.session !== NO_SESSION && mayDoElsewhere(error)
      },
    )
    if (response.refused) return { kind: 'refused', mayHaveHappened: mayHaveHappened || response.mayHaveHappened }
    if (response.written) return { kind: 'written', version: response.version }
    return { kind: 'conflict', current: response.current }
  }

  async #openSession(): Promise<number> {
    // Opening a session twice does no harm, because unused sessions are dropped.
    const response = await this.#calls.call<OpenSessionResponse>(
      (client, ...rest) => client.openSession({}, ...rest),
      mayDoElsewhere,
    )
    return response.session
  }
}

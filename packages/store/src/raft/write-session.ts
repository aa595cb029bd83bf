import { outcomeUnknown } from '../errors.ts'
import type { OnceOutcome, Outcome } from '../key-value-store.ts'
import { WriteGate } from './write-gate.ts'

export interface WriteSessionOptions {
  /** Opens a session in the store and returns its id. */
  readonly open: () => Promise<number>
  /**
   * Returns a number that changes whenever the cluster may have been restored or replaced. The next attempt then opens
   * a new session, because such a cluster reuses session ids.
   */
  readonly generation?: () => number
}

/** One client's session. It gives each write an id, so that the store applies a retried write only once. */
export class WriteSession {
  readonly #options: WriteSessionOptions
  readonly #gate = new WriteGate()
  #session: Promise<number> | undefined
  #generation: number | undefined

  constructor(options: WriteSessionOptions) {
    this.#options = options
  }

  /** The lowest sequence number that may still be retried. All writes with lower numbers have finished. */
  get firstPending(): number {
    return this.#gate.firstPending
  }

  /**
   * Sends one write. If the store has dropped the session, the write is sent once more in a new one.
   *
   * @throws WaiterError `WTR_STORE_UNAVAILABLE` if the write may have been applied in the dropped session
   */
  async write(send: (session: number, sequence: number) => Promise<OnceOutcome>): Promise<Outcome> {
    const sequence = await this.#gate.enter()
    try {
      for (let isRenewed = false; ; isRenewed = true) {
        const opening = this.#current()
        const outcome = await send(await opening, sequence)
        if (outcome.kind !== 'refused') return outcome
        if (this.#session === opening) this.#session = undefined
        if (outcome.mayHaveHappened || isRenewed) throw outcomeUnknown()
      }
    } finally {
      this.#gate.leave(sequence)
    }
  }

  #current(): Promise<number> {
    const generation = this.#options.generation?.()
    if (generation !== this.#generation) this.#session = undefined
    this.#generation = generation
    this.#session ??= this.#options.open().catch(error => {
      this.#session = undefined
      throw error
    })
    return this.#session
  }
}

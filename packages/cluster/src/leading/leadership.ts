import { setTimeout as delay } from 'node:timers/promises'
import type { Logger, Term } from '@waiter/base'

/** The delay before a failed start of the leader is retried, as long as this node still leads. */
const RETRY_MS = 500

/** The components that run while this node leads, for one term. */
export interface LeaderSession {
  /** Makes the leader's components stop making decisions immediately. Running service instances are not affected. */
  halt(): void
  /** Resolves when all components have stopped. */
  ended(): Promise<void>
}

export interface LeadershipOptions<R extends LeaderSession> {
  /** Starts the leader's components. Resolves when they are ready to serve. */
  readonly begin: (term: Term, signal: AbortSignal) => Promise<R>
  /** Called with the active session, or with undefined if this node is not, or not yet, serving as the leader. */
  readonly onChange: (session: R | undefined) => void
  /** Waits before a failed start is retried. Defaults to a real timer. */
  readonly pause?: (ms: number) => Promise<void>
  readonly log: Logger
}

/**
 * Runs the leader's components (a session) while this node is the Raft leader. A session starts only after the previous
 * one has fully stopped. Losing leadership halts the session synchronously.
 */
export class Leadership<R extends LeaderSession> {
  readonly #options: LeadershipOptions<R>
  #wanted: { readonly term: Term; readonly end: AbortController } | undefined
  #current: R | undefined
  #running: Promise<void> | undefined
  #isFrozen = false

  constructor(options: LeadershipOptions<R>) {
    this.#options = options
  }

  get current(): R | undefined {
    return this.#current
  }

  /** Sets the term in which this node leads, or undefined if it does not lead. */
  set(term: Term | undefined): void {
    if (this.#isFrozen || term === this.#wanted?.term) return
    this.#wanted?.end.abort()
    this.#wanted = term === undefined ? undefined : { term, end: new AbortController() }
    if (this.#current !== undefined) {
      this.#current.halt()
      this.#options.onChange(undefined)
    }
    this.#running ??= this.#run().finally(() => {
      this.#running = undefined
    })
  }

  /** Ignores all further changes of leadership. @returns the running session, if any */
  async freeze(): Promise<R | undefined> {
    this.#isFrozen = true
    if (this.#current === undefined) this.#wanted?.end.abort()
    await this.#running
    return this.#current
  }

  async #run(): Promise<void> {
    const { begin, onChange, log, pause = delay } = this.#options
    for (;;) {
      const wanted = this.#wanted
      if (this.#current !== undefined) {
        await this.#current.ended()
        this.#current = undefined
      }
      if (wanted === undefined || wanted.end.signal.aborted) {
        if (wanted === this.#wanted) return
        continue
      }
      try {
        const session = await begin(wanted.term, wanted.end.signal)
        this.#current = session
        if (wanted === this.#wanted && !wanted.end.signal.aborted) {
          onChange(session)
          return
        }
        session.halt()
      } catch (error) {
        if (wanted.end.signal.aborted) continue
        log.error({ err: error, term: wanted.term }, 'could not start as leader; retrying')
        await pause(RETRY_MS)
      }
    }
  }
}

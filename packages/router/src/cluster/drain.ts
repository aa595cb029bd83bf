import type { Logger } from '@waiter/base'

export interface DrainOptions {
  readonly log: Logger
  /** Finishes running requests and ends the process. The node then starts a new one. */
  readonly endProcess?: (() => void) | undefined
  /** Called when draining begins or ends. */
  readonly onDrain?: ((isDraining: boolean) => void) | undefined
}

/**
 * Tracks whether this router is draining. While it is, `/status` returns 503 and the router gets no slots of its own.
 * Requests that still arrive are served with borrowed slots.
 */
export class Drain {
  readonly #options: DrainOptions
  readonly #onChange: (isDraining: boolean) => void
  #timer: NodeJS.Timeout | undefined
  #since: string | undefined
  #isStopped = false

  /** @param onChange called when draining begins or ends */
  constructor(options: DrainOptions, onChange: (isDraining: boolean) => void) {
    this.#options = options
    this.#onChange = onChange
  }

  /** The time at which draining began, or undefined if the router is not draining. */
  get since(): string | undefined {
    return this.#since
  }

  /**
   * True if the router is draining or stopping, so API calls that wait for a change (long polls) should respond now.
   */
  get isLeaving(): boolean {
    return this.#isStopped || this.#since !== undefined
  }

  /** Starts draining, or replaces the current timeout. With `isCrash`, the process exits after `timeoutMs`. */
  begin({ timeoutMs, isCrash }: { readonly timeoutMs: number; readonly isCrash: boolean }): void {
    this.#since ??= new Date().toISOString()
    clearTimeout(this.#timer)
    this.#onChange(true)
    // With `isCrash` the router exits and is replaced at once, so its node does not count as draining.
    this.#options.onDrain?.(!isCrash)
    this.#options.log.warn({ timeoutMs, isCrash }, 'draining: load balancers should send requests elsewhere')
    if (!isCrash) return
    this.#timer = setTimeout(() => this.#options.endProcess?.(), timeoutMs)
    this.#timer.unref()
  }

  /** Starts draining because the node is about to stop, or cancels that. */
  set(isDraining: boolean): void {
    if (isDraining) this.begin({ timeoutMs: 0, isCrash: false })
    else this.end()
  }

  /** Stops draining, and serves normally again. */
  end(): void {
    if (this.#since === undefined) return
    this.#since = undefined
    clearTimeout(this.#timer)
    this.#onChange(false)
    this.#options.onDrain?.(false)
    this.#options.log.warn({}, 'drain cancelled')
  }

  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
  }
}

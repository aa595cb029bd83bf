import type { Logger } from '@waiter/base'

export interface DrainOptions {
  readonly log: Logger
  /** Finishes what runs and ends the process; its node starts a fresh one. */
  readonly endProcess?: () => void
  /** It began, or is over. */
  readonly onDrain?: (isDraining: boolean) => void
}

/**
 * Whether this router asks load balancers to send no more: `/status` says 503, and it gets no slots of its own any more;
 * what comes all the same is served with slots of others.
 */
export class Drain {
  readonly #options: DrainOptions
  readonly #onChange: (isDraining: boolean) => void
  #timer: NodeJS.Timeout | undefined
  #since: string | undefined
  #isCrash = false
  #isStopped = false

  /** @param onChange called when draining begins or ends */
  constructor(options: DrainOptions, onChange: (isDraining: boolean) => void) {
    this.#options = options
    this.#onChange = onChange
  }

  /** When it began; undefined: it has not. */
  get since(): string | undefined {
    return this.#since
  }

  /** The router drains or stops, so calls that wait for news should answer now. */
  get isLeaving(): boolean {
    return this.#isStopped || this.#since !== undefined
  }

  get willEnd(): boolean {
    return this.#isCrash
  }

  /** Begins, or goes on with another end: after `timeoutMs` the process ends if `isCrash`. */
  begin({ timeoutMs, isCrash }: { readonly timeoutMs: number; readonly isCrash: boolean }): void {
    this.#since ??= new Date().toISOString()
    this.#isCrash = isCrash
    clearTimeout(this.#timer)
    this.#onChange(true)
    // One that ends is replaced at once: its node stays.
    this.#options.onDrain?.(!isCrash)
    this.#options.log.warn({ timeoutMs, isCrash }, 'draining: load balancers should send requests elsewhere')
    if (!isCrash) return
    this.#timer = setTimeout(() => this.#options.endProcess?.(), timeoutMs)
    this.#timer.unref()
  }

  /** Its node is about to stop, or goes on after all. */
  set(isDraining: boolean): void {
    if (isDraining) this.begin({ timeoutMs: 0, isCrash: false })
    else this.end()
  }

  /** It serves as before. */
  end(): void {
    if (this.#since === undefined) return
    this.#since = undefined
    this.#isCrash = false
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

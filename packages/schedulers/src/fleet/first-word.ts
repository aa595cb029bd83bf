import type { CancelTimer, Clock } from '@waiter/base'

/** The share of the whole wait after which watchers go on without the last host. */
const LAST_HOST_SHARE = 0.15

/**
 * A new leader's wait for the hosts' first listings. Orders wait for all hosts, so that they start nothing that runs
 * already. Watchers hardly wait for the last one: it is usually the former leader's, and no slot moves until they go on.
 */
export class FirstWord {
  readonly #clock: Clock
  readonly #msMax: number
  readonly #watchers = Promise.withResolvers<void>()
  readonly #orders = Promise.withResolvers<void>()
  #mayPublish = false
  #cancelWait: CancelTimer | undefined
  #cancelWaitForLast: CancelTimer | undefined

  constructor(clock: Clock, msMax: number) {
    this.#clock = clock
    this.#msMax = msMax
  }

  /** True once watchers have their first listing, and need to hear of changes. */
  get mayPublish(): boolean {
    return this.#mayPublish
  }

  get forWatchers(): Promise<void> {
    return this.#watchers.promise
  }

  get forOrders(): Promise<void> {
    return this.#orders.promise
  }

  /** Call it whenever the hosts change, or one of them has listed its instances. */
  review(hosts: readonly { readonly isReachable: boolean }[]): void {
    this.#cancelWait ??= this.#clock.schedule(this.#msMax, () => this.end())
    const missing = hosts.filter(({ isReachable }) => !isReachable).length
    if (missing === hosts.length) return
    if (missing === 0) this.end()
    else if (missing === 1 && !this.#mayPublish)
      this.#cancelWaitForLast ??= this.#clock.schedule(LAST_HOST_SHARE * this.#msMax, () => this.#releaseWatchers())
  }

  end(): void {
    this.#cancelWait?.()
    this.#cancelWaitForLast?.()
    this.#releaseWatchers()
    this.#orders.resolve()
  }

  #releaseWatchers(): void {
    this.#mayPublish = true
    this.#watchers.resolve()
  }
}

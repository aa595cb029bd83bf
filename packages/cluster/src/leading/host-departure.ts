import type { Logger } from '@waiter/base'
import { BEFORE_FIRST_ANSWER, type DepartureEnd, type HostStates, judgeDeparture } from '../decide/judge-departure.ts'

/** How often the leader is asked which instances remain on this host. */
const ASK_EVERY_MS = 200

export interface HostDepartureOptions {
  readonly hostId: string
  /** Asks the leader for the states of the hosts. */
  readonly ask: () => Promise<HostStates>
  /** Called when the host starts or stops draining. */
  readonly onChange: () => void
  readonly onEnd: (end: DepartureEnd) => void
  readonly log: Logger
}

/** Tracks whether this host is draining, and waits until its instances have moved to other hosts. */
export class HostDeparture {
  readonly #options: HostDepartureOptions
  #asking: NodeJS.Timeout | undefined
  #watch = BEFORE_FIRST_ANSWER

  constructor(options: HostDepartureOptions) {
    this.#options = options
  }

  #drains = false

  get drains(): boolean {
    return this.#drains
  }

  set(drains: boolean): void {
    if (drains === this.#drains) return
    this.#drains = drains
    this.stop()
    this.#watch = BEFORE_FIRST_ANSWER
    this.#options.log.info(
      {},
      drains ? 'draining this host; moving its instances to other hosts' : 'drain of this host cancelled',
    )
    this.#options.onChange()
    if (drains) this.#asking = setTimeout(() => void this.#ask(), ASK_EVERY_MS)
  }

  stop(): void {
    clearTimeout(this.#asking)
    this.#asking = undefined
  }

  async #ask(): Promise<void> {
    const { hostId, ask, onEnd, log } = this.#options
    const asking = this.#asking
    const answer = await ask().catch(error => {
      log.debug({ err: error }, 'cannot get the drain status of this host from the leader')
      return undefined
    })
    // The answer says nothing about a drain that has begun since the question.
    if (this.#asking !== asking) return
    const { end, ...watch } = judgeDeparture(this.#watch, answer, { hostId, nowMs: performance.now() })
    this.#watch = watch
    if (end === undefined) {
      this.#asking = setTimeout(() => void this.#ask(), ASK_EVERY_MS)
      return
    }
    log.info({ end }, 'finished waiting for the instances of this host to move')
    onEnd(end)
  }
}

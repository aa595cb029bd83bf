import type { Clock, RouterId } from '@waiter/base'
import { isSameWorker, type WorkerId } from './router-registry.ts'

/** The placeholder node and worker number for a router that this leader knows only from other routers' reports. */
const UNKNOWN_WORKER: WorkerId = { nodeId: '', worker: 0 }
/** A lost router that other routers still reach is declared dead after at most this multiple of `deadAfterMs`. */
const REACHABLE_FACTOR_MAX = 6
/** The timeout for asking other routers whether they can reach a lost router. */
export const OPINION_MS_MAX = 1_000

export interface LostRoutersOptions {
  readonly clock: Clock
  readonly deadAfterMs: number
  /**
   * Asks whether other routers can reach a lost router before it is declared dead. Applies only to routers that were
   * attached to this leader. The result can delay the declaration, but never speed it up.
   */
  readonly isReachable?: (routerId: RouterId) => Promise<boolean>
  readonly onDead: (routerId: RouterId) => void
}

interface Lost {
  readonly workerId: WorkerId
  readonly wasAttached: boolean
  cancel: () => void
}

/** Tracks routers that are disconnected but may still be serving, and declares each one dead after a timeout. */
export class LostRouters {
  readonly #options: LostRoutersOptions
  readonly #lost = new Map<RouterId, Lost>()

  constructor(options: LostRoutersOptions) {
    this.#options = options
  }

  get ids(): Iterable<RouterId> {
    return this.#lost.keys()
  }

  has(routerId: RouterId): boolean {
    return this.#lost.has(routerId)
  }

  /** Returns true if the router has never been attached to this leader. */
  isMissing(routerId: RouterId): boolean {
    return this.#lost.get(routerId)?.wasAttached === false
  }

  /**
   * Starts the timeout of a lost router.
   *
   * @param wasAttached true if the router was attached to this leader. Otherwise its timeout is not extended, because a
   * router that a new leader still waits for blocks all slot assignments.
   */
  add(routerId: RouterId, workerId: WorkerId = UNKNOWN_WORKER, wasAttached = false): void {
    const lost: Lost = { workerId, wasAttached, cancel: () => undefined }
    this.#lost.set(routerId, lost)
    this.#watch(routerId, lost, REACHABLE_FACTOR_MAX)
  }

  /** Stops tracking a router that has reconnected or is known to be dead. */
  remove(routerId: RouterId): void {
    this.#lost.get(routerId)?.cancel()
    this.#lost.delete(routerId)
  }

  /** Returns the disconnected routers that ran on this node with this worker number. */
  at(workerId: WorkerId): readonly RouterId[] {
    return [...this.#lost].filter(([, lost]) => isSameWorker(lost.workerId, workerId)).map(([routerId]) => routerId)
  }

  stop(): void {
    for (const { cancel } of this.#lost.values()) cancel()
    this.#lost.clear()
  }

  /**
   * Declares the router dead after `deadAfterMs`. The timeout restarts if other routers still reach it shortly before.
   */
  #watch(routerId: RouterId, lost: Lost, roundsLeft: number): void {
    const { clock, deadAfterMs, isReachable, onDead } = this.#options
    if (isReachable === undefined || !lost.wasAttached || roundsLeft === 1) {
      lost.cancel = clock.schedule(deadAfterMs, () => onDead(routerId))
      return
    }
    const answerMs = Math.min(OPINION_MS_MAX, deadAfterMs)
    let isAlive = false
    lost.cancel = clock.schedule(deadAfterMs - answerMs, () => {
      void isReachable(routerId).then(answer => {
        isAlive = answer
      })
      lost.cancel = clock.schedule(answerMs, () => {
        if (isAlive) this.#watch(routerId, lost, roundsLeft - 1)
        else onDead(routerId)
      })
    })
  }
}

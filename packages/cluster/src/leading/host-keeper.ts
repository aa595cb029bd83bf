import { type Logger, WaiterError } from '@waiter/base'
import type { Fence, HostCapacity, HostScheduler } from '@waiter/schedulers'
import { type HostSchedulerProvider, type KeptHost, notHostKeeper } from '../remote/host-scheduler-service.ts'

export interface HostKeeperOptions {
  readonly hostId: string
  /** The capacity of this machine. */
  readonly capacity: HostCapacity
  readonly open: (fence?: Fence) => Promise<HostScheduler>
  /** Whether the host is about to stop. */
  readonly drains: () => boolean
  readonly log: Logger
}

/**
 * Runs this host's scheduler on behalf of a leader on another host. Of the host's control processes, the one that the
 * leader connects to (the keeper) runs the scheduler, and continues to do so while there is no leader. If two processes
 * claim the scheduler's directory (`DirectoryOwnership`), the claim with the higher term wins, or the later claim if
 * the terms are equal. The loser stops its scheduler.
 */
export class HostKeeper implements HostSchedulerProvider {
  readonly #options: HostKeeperOptions
  #kept: HostScheduler | undefined
  /** Serializes opening and closing the scheduler. */
  #turn: Promise<unknown> = Promise.resolve()
  #isClosed = false

  constructor(options: HostKeeperOptions) {
    this.#options = options
  }

  take(fence: Fence): Promise<KeptHost> {
    return this.#inTurn(async () => {
      if (this.#isClosed) throw notHostKeeper(this.#options.hostId)
      if (!this.#admits(fence)) {
        await this.#kept?.stop()
        this.#kept = undefined
        this.#kept = await this.#options.open(fence)
        this.#options.log.info({ term: fence.term }, 'running the host scheduler for a remote leader')
      }
      return this.current()
    })
  }

  current(): KeptHost {
    if (this.#kept === undefined || this.#isClosed) throw notHostKeeper(this.#options.hostId)
    const { capacity, drains } = this.#options
    return { capacity, scheduler: this.#kept, drains }
  }

  /** Releases the scheduler when this process becomes the leader or exits. Instances keep running. */
  release(): Promise<void> {
    return this.#inTurn(async () => {
      await this.#kept?.stop()
      this.#kept = undefined
    })
  }

  /**
   * Rejects all further scheduler calls, and all further requests from a leader to run the scheduler in this process.
   */
  close(): void {
    this.#isClosed = true
  }

  /**
   * Stops all instances because the host is shutting down. A leader that watches this host still receives the resulting
   * events.
   */
  async stopAll(graceMs: number, announce?: (graceMsMax: number) => void): Promise<void> {
    this.close()
    await this.#inTurn(async () => {
      this.#kept ??= await this.#options.open()
      await this.#kept.stopAll(graceMs, announce)
    })
  }

  /** Checks whether this process still owns the scheduler. @throws WaiterError WTR_FENCED */
  #admits(fence: Fence): boolean {
    if (this.#kept === undefined) return false
    try {
      this.#kept.admit(fence)
      return true
    } catch (error) {
      // Another control process of this host has taken over the scheduler's directory, so this process no longer owns
      // the scheduler.
      if (error instanceof WaiterError && error.code === 'WTR_SCHEDULER_STOPPED') return false
      throw error
    }
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const mine = this.#turn.then(work)
    this.#turn = mine.catch(() => undefined)
    return mine
  }
}

import { OwnerShares } from '@waiter/base'

/** Limits how many tasks run at once, with a share for each owner. The others wait, and their owners take turns. */
export class Lanes {
  readonly #shares: OwnerShares
  /** The waiting tasks of each owner, oldest first. The owner whose last turn is longest ago comes first. */
  readonly #waiting = new Map<string, Set<() => void>>()

  constructor(count: number) {
    this.#shares = new OwnerShares(count)
  }

  hasRoom(owner: string): boolean {
    return this.#shares.hasRoom(owner)
  }

  /** @throws the signal's reason if it aborts before the task begins */
  async run<T>(owner: string, signal: AbortSignal, task: () => Promise<T>): Promise<T> {
    signal.throwIfAborted()
    if (this.hasRoom(owner)) this.#shares.take(owner)
    else await this.#wait(owner, signal)
    try {
      return await task()
    } finally {
      this.#shares.release(owner)
      while (this.#beginNext());
    }
  }

  #beginNext(): boolean {
    const shares = this.#shares
    const [owner] = [...this.#waiting.keys()].sort((a, b) => shares.heldBy(a) - shares.heldBy(b))
    if (owner === undefined || !shares.hasRoom(owner)) return false
    const queue = this.#waiting.get(owner)!
    this.#waiting.delete(owner)
    this.#waiting.set(owner, queue)
    shares.take(owner)
    const [begin] = queue
    begin!()
    return true
  }

  #wait(owner: string, signal: AbortSignal): Promise<void> {
    const queue = this.#waiting.getOrInsertComputed(owner, () => new Set())
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        queue.delete(begin)
        if (queue.size === 0) this.#waiting.delete(owner)
        signal.removeEventListener('abort', giveUp)
      }
      const begin = (): void => {
        leave()
        resolve()
      }
      const giveUp = (): void => {
        leave()
        reject(signal.reason)
      }
      queue.add(begin)
      signal.addEventListener('abort', giveUp)
    })
  }
}

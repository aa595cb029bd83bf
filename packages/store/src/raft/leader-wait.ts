import type { RaftNode } from 'raft-ts/node'

/** Waits for the leadership changes that one Raft node observes. */
export interface LeaderWait {
  /** Resolves when leadership changes, or after `ms`. */
  change(ms: number): Promise<void>
  /** Calls the listener on every leadership change. @returns a function that unsubscribes */
  onChange(listener: () => void): () => void
  end(): void
}

/** Subscribes to the node's leadership changes until `end` is called. */
export function createLeaderWait<R>(node: RaftNode<R>): LeaderWait {
  const waiting = new Set<() => void>()
  const wakeAll = (): void => {
    for (const wake of [...waiting]) wake()
  }
  const unsubscribe = node.subscribe(event => {
    if (event.kind === 'leaderChanged' || event.kind === 'stopped' || event.kind === 'failed') wakeAll()
  })
  return {
    change: ms =>
      new Promise(resolve => {
        const wake = (): void => {
          clearTimeout(timer)
          waiting.delete(wake)
          resolve()
        }
        const timer = setTimeout(wake, ms)
        waiting.add(wake)
      }),
    onChange: listener => {
      waiting.add(listener)
      return () => waiting.delete(listener)
    },
    end: () => {
      unsubscribe()
      wakeAll()
    },
  }
}

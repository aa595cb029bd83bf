import type { Term } from '@waiter/base'

/** Locates the control nodes for their clients. All addresses are `host:port`. */
export interface ControlLocator {
  /** Returns the address of the last known leader, which may be down. */
  leader(): string | undefined
  /** Returns an address for calls that any control node can serve: the leader if it is reachable, else another node. */
  any(): string
  /** True if the cluster has other control nodes that could become the leader. */
  readonly hasOthers: boolean
  /** The first known leader since the cluster was last restored or bootstrapped again. Earlier terms are ignored. */
  readonly restored?: { readonly term: Term } | undefined
  /** Changes whenever the cluster may have been replaced: with each new leader, and each lost connection. */
  readonly generation?: number
  /** Calls the listener when the leader changes. @returns a function that removes the listener */
  onLeader(listener: () => void): () => void
}

/** Returns a locator for a cluster with a single control node. */
export function onlyControl(address: string): ControlLocator {
  return { leader: () => address, any: () => address, hasOthers: false, onLeader: () => () => undefined }
}

/** Resolves when the leader changes, or after `ms`. */
export function leaderChange(locator: ControlLocator, ms: number): Promise<void> {
  return new Promise(resolve => {
    const end = (): void => {
      clearTimeout(timer)
      unsubscribe()
      resolve()
    }
    const timer = setTimeout(end, ms)
    const unsubscribe = locator.onLeader(end)
  })
}

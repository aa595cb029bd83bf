import type { Term } from '@waiter/base'

/** Where the control nodes are, for those who call them. All addresses are `host:port`. */
export interface ControlLocator {
  /** Of the leader, as far as is known; it may be gone. */
  leader(): string | undefined
  /** Of whom to ask when any control node will do: the leader if it is reachable, else another that is. */
  any(): string
  /** Whether another node may lead after this one. */
  readonly hasOthers: boolean
  /** The first known leader since the cluster was last restored or founded again. Terms from before then do not count. */
  readonly restored?: { readonly term: Term } | undefined
  /** Changes whenever the cluster may have been replaced: with each new leader, and each lost connection. */
  readonly generation?: number
  /** Calls the listener when another one leads. @returns what ends that */
  onLeader(listener: () => void): () => void
}

/** The only control node there is. */
export function onlyControl(address: string): ControlLocator {
  return { leader: () => address, any: () => address, hasOthers: false, onLeader: () => () => undefined }
}

/** Resolves when another one leads, or after `ms`. */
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

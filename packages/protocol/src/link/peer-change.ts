import type { RouterId } from '@waiter/base'

/** The leader's update about other routers. */
export interface PeerChange {
  /** If true, unlisted routers must no longer be asked for slots. Only those in `dead` are known to have exited. */
  readonly isFull: boolean
  readonly peers: readonly {
    readonly routerId: RouterId
    readonly address: string
    /** The router's gossip address. Absent or empty if it does not gossip. */
    readonly gossipAddress?: string
  }[]
  readonly dead: readonly RouterId[]
  /**
   * In a full update: routers that may be serving but must not be asked for slots, because they have lost their
   * connection to the leader or have only just attached. A router that the update lists nowhere is dead. Absent if the
   * leader cannot tell.
   */
  readonly awaited?: readonly RouterId[]
}

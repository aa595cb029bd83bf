import type { LeaderStore } from '@waiter/base'

/** The cluster's store, as any host uses it. Only `peek` works while the cluster has no leader. */
export interface ImageStore extends LeaderStore {
  /** Reads a value from this node's copy, which may lag behind the leader's. */
  peek(key: string): string | undefined
}

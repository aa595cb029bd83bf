import type { ClusterTimers } from '../cluster-timers.ts'
import type { ObjectStore } from '../object-store.ts'
import type { AddressPool } from './address-pool.ts'
import type { FakeImages } from './images.ts'

/** The dependencies that the parts of a kubelet share. */
export interface KubeletTools {
  readonly store: ObjectStore
  readonly timers: ClusterTimers
  readonly addresses: AddressPool
  readonly images: FakeImages
  /** Everything that pods write is below it. */
  readonly directory: string
  /** Back-off and the periods of probes are multiplied by it. */
  readonly timeScale: number
}

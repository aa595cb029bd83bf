import type { Clock } from '@waiter/base'
import type { ObjectStore } from '../object-store.ts'
import type { AddressPool } from './address-pool.ts'
import type { FakeImages } from './images.ts'

/** The dependencies that the parts of a kubelet share. */
export interface KubeletTools {
  readonly store: ObjectStore
  readonly clock: Clock
  readonly addresses: AddressPool
  readonly images: FakeImages
  /** The directory that contains everything that pods write. */
  readonly directory: string
  /** The factor by which backoff delays and probe periods are multiplied. */
  readonly timeScale: number
}

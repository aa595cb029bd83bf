import type { InstanceId, RouterId } from '@waiter/base'
import type { AssignedInstance } from '../slot.ts'

/** A healthy, non-draining instance whose slots are distributed among routers. */
export interface LedgerInstance extends AssignedInstance {
  /** Its `concurrency-level`, which is never exceeded. `auto-tune` may choose fewer `slots`. Defaults to `slots`. */
  readonly level?: number
  /** True if the instance started under this leader, so no earlier leader can have assigned it. */
  readonly isFresh?: boolean
}

/** A router's complete assignment. Each version replaces the previous one. */
export interface RouterAssignment {
  readonly routerId: RouterId
  /** A version that increases with every change within one ledger, and is never reused. */
  readonly version: number
  readonly instances: readonly AssignedInstance[]
}

/** The earlier assignment that a router reports when it attaches. */
export interface ReportedSlots {
  readonly slotsByInstance: ReadonlyMap<InstanceId, number>
  readonly inUseByInstance: ReadonlyMap<InstanceId, number>
}

import type { HardState } from '../src/types.ts'

/**
 * The decisions that a driver must get right. Each can be replaced to plant a bug outside the core, as `Rules` allows
 * inside it.
 */
export interface DriverRules {
  /** D2: the part of the hard state that is written. */
  persistedHardState(hardState: HardState): HardState
  /** D2: promises wait for the disk. */
  sendsPromisesBeforeSync: boolean
  /** D4: a received snapshot replaces the log. */
  keepsTailAfterSnapshot: boolean
  /** D6: entries by which the stored applied index is older than the stored data. */
  appliedIndexLag: number
  /** D7: a node that lost its disk comes back under its old id. */
  reusesIdAfterWipe: boolean
  /** K3: sessions answer retries. */
  remembersWrites: boolean
}

/** A driver as it must be. */
export const DRIVER_RULES: DriverRules = {
  persistedHardState: hardState => hardState,
  sendsPromisesBeforeSync: false,
  keepsTailAfterSnapshot: false,
  appliedIndexLag: 0,
  reusesIdAfterWipe: false,
  remembersWrites: true,
}

import type { FaultKind } from '../profile.ts'
import type { SimulationResult } from '../simulation.ts'

/** Work for one worker: some seeds, of the real code or of a planted bug. */
export interface SeedJob {
  readonly from: number
  readonly count: number
  readonly mutant: string | undefined
  readonly without: readonly FaultKind[]
}

/** A worker's result for a seed. */
export interface SeedReport {
  readonly job: SeedJob
  readonly seeds: number
  readonly events: number
  readonly operations: number
  readonly failures: readonly SimulationResult[]
}

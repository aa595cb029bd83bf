import { MUTANTS } from './mutants.ts'
import { type SimulationOptions, type SimulationResult, simulate } from './simulation.ts'

/** Takes the name of a planted bug, because its functions cannot be copied to a worker thread. */
export function simulateByName(options: SimulationOptions, mutantName?: string): Promise<SimulationResult> {
  return simulate({ ...options, mutant: MUTANTS.find(({ name }) => name === mutantName) })
}

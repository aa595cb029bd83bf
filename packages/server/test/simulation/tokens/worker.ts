import { simulateTokens, type TokenSimulationOptions, type TokenSimulationResult } from './simulate-tokens.ts'
import { TOKEN_MUTANTS } from './token-mutants.ts'

/** Takes the name of a planted bug, because its functions cannot be copied to a worker thread. */
export function simulateByName(options: TokenSimulationOptions, mutantName?: string): Promise<TokenSimulationResult> {
  return simulateTokens({ ...options, mutant: TOKEN_MUTANTS.find(({ name }) => name === mutantName) })
}

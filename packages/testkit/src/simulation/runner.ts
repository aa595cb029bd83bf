import type { Finding } from './violation.ts'

interface SeedResult {
  readonly seed: number
  readonly violation: Finding | undefined
}

/** Runs one seed. Every `repeatEvery`-th seed runs twice, and fails if the two traces differ. */
export function runRepeatably<Result extends SeedResult & { readonly traceHash: unknown }>(
  repeatEvery: number,
  run: () => Result,
): Result {
  const result = run()
  if (result.violation !== undefined || result.seed % repeatEvery !== 0) return result
  if (run().traceHash === result.traceHash) return result
  const message = `seed ${result.seed} ran differently the second time`
  return { ...result, violation: { check: 'determinism', message, atMs: 0 } }
}

/** Runs the seeds from 1 to `seedsMax`, and returns the first result that fails `check` (by default, any check). */
export async function findFirstFailure(
  seedsMax: number,
  run: (seed: number) => SeedResult | Promise<SeedResult>,
  check?: string,
): Promise<SeedResult | undefined> {
  for (let seed = 1; seed <= seedsMax; seed++) {
    const result = await run(seed)
    if (result.violation !== undefined && (check === undefined || result.violation.check === check)) return result
  }
  return undefined
}

export interface MutantTotals {
  readonly planted: number
  readonly found: number
  /** The most seeds that had to be tried before any one of the deliberately planted bugs was found. */
  readonly slowestSeed: number
  readonly missed: readonly string[]
}

/**
 * Runs the simulator against each mutant (a deliberately planted bug), and prints whether it was detected. An
 * undetected bug shows a gap in the simulator's checks.
 */
export async function searchMutants<Mutant extends { readonly name: string }>(
  mutants: readonly Mutant[],
  search: (mutant: Mutant) => Promise<SeedResult | undefined>,
  print: (line: string) => void,
): Promise<MutantTotals> {
  const missed: string[] = []
  let slowestSeed = 0
  for (const mutant of mutants) {
    const first = await search(mutant)
    if (first?.violation === undefined) {
      missed.push(mutant.name)
      print(`mutant ${mutant.name}: NOT FOUND`)
      continue
    }
    slowestSeed = Math.max(slowestSeed, first.seed)
    print(`mutant ${mutant.name}: found by seed ${first.seed} (${first.violation.check} at ${first.violation.atMs} ms)`)
  }
  return { planted: mutants.length, found: mutants.length - missed.length, slowestSeed, missed }
}

import { WaiterError } from '@waiter/base'
import type { CommandContext } from '../context.ts'
import type { Io } from '../io.ts'

export interface AllClustersOptions {
  readonly allClusters?: boolean
}

/**
 * Returns true if `--all-clusters` was given and a cluster did not respond. Without the flag, an unreachable cluster
 * causes only a warning.
 */
export function hasMissedCluster(
  asked: CommandContext,
  reachable: CommandContext,
  options: AllClustersOptions,
): boolean {
  return options.allClusters === true && reachable.apis.length < asked.apis.length
}

/** Runs `act` on each item in turn. A failed item is reported and left out of the results, and the others still run. */
export async function tryEach<T, R>(io: Io, items: readonly T[], act: (item: T) => Promise<R>): Promise<readonly R[]> {
  const results: R[] = []
  for (const item of items) {
    try {
      results.push(await act(item))
    } catch (error) {
      if (!(error instanceof WaiterError) || items.length === 1) throw error
      io.err(`waiter: ${error.message}`)
    }
  }
  return results
}

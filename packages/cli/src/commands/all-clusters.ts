import { WaiterError } from '@waiter/base'
import type { CommandContext } from '../context.ts'
import type { Io } from '../io.ts'

export interface AllClustersOptions {
  readonly allClusters?: boolean
}

/** `--all-clusters` has failed if a cluster did not answer. Without the flag, that is only a warning. */
export function hasMissedCluster(
  asked: CommandContext,
  reachable: CommandContext,
  options: AllClustersOptions,
): boolean {
  return options.allClusters === true && reachable.apis.length < asked.apis.length
}

/** Acts on each item in turn. A failure is reported, has no result, and does not stop the others. */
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

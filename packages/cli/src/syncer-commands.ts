import { lazy, type Run, type WaiterCommand, wholeNumber } from './add-command.ts'
import { restrictTo } from './context.ts'

const LIMIT = 1_000
const LIMIT_MAX = 100_000
const QUEUE_MS = 12_000
const QUEUE_MS_MAX = 3_600_000
const DRY_RUN = ['-d, --dry-run', 'write nothing'] as const

/** Adds `waiter token-syncer …`, which copies tokens between clusters. The user must administer all of them. */
export function addSyncer(program: WaiterCommand): void {
  const syncer = program.add('token-syncer', 'copy tokens between clusters (for administrators of all of them)')
  const load = () => import('./commands/syncer-files.ts')
  syncer
    .add('sync-clusters [clusters...]', 'copy the newest version of each token to all clusters')
    .runs(inNamedClusters(lazy(async () => (await import('./commands/sync-clusters.ts')).syncClusters)))
    .option(...DRY_RUN)
    .option('--limit <count>', 'how many tokens to process', wholeNumber(1, LIMIT_MAX), LIMIT)
    .option('--opt-out-metadata-name <name>', 'tokens with this metadata are skipped', 'waiter-token-sync-opt-out')
  syncer
    .add('backup-tokens <file> [cluster]', 'save all tokens to a file')
    .runs(inNamedClusters(lazy(async () => (await load()).backupTokens)))
    .option(...DRY_RUN)
    .option('-a, --accrete', 'keep tokens that only the file has')
  syncer
    .add('restore-tokens <file> [cluster]', 'write tokens that are missing or older in the cluster')
    .runs(inNamedClusters(lazy(async () => (await load()).restoreTokens)))
    .option(...DRY_RUN)
    .option('-f, --force', 'also replace newer ones')
  syncer
    .add('cleanup-tokens [cluster]', 'remove tokens that were deleted long ago')
    .runs(inNamedClusters(lazy(async () => (await load()).cleanupTokens)))
    .option(...DRY_RUN)
    .option('-b, --before <time>', 'deleted before this time (default: a week ago)')
  syncer
    .add('sanitize-tokens [cluster]', 'write tokens again unchanged, in the format of this release')
    .runs(inNamedClusters(lazy(async () => (await load()).sanitizeTokens)))
    .option(...DRY_RUN)
    .option('-l, --limit <count>', 'how many tokens to process', wholeNumber(1, LIMIT_MAX), LIMIT)
    .option('-r, --regex <pattern>', 'only tokens whose name matches')
  syncer
    .add('ping-token <token> [clusters...]', 'check whether its service answers in each cluster')
    .runs(inNamedClusters(lazy(async () => (await load()).pingToken)))
    .withAsMe()
    .option('-q, --queue-timeout <ms>', 'how long it may take', wholeNumber(1, QUEUE_MS_MAX), QUEUE_MS)
}

/** Restricts a command to the clusters that its last argument names. `run` does not receive that argument. */
function inNamedClusters(run: Run): Run {
  return async (context, ...given) => {
    const [named = [], options] = given.slice(-2)
    return await run(restrictTo(context, [named].flat()), ...given.slice(0, -2), options)
  }
}

import { mergeDefaults, STORE_PREFIXES } from '@waiter/services'
import type { PullNews, PullReport } from '@waiter/services/images'
import type { DeploymentReport, StatusRow } from '@waiter/status'
import type { ApiParts } from '../api-context.ts'

/** Puts the progress or failure of each token's pull before the reason for its state. */
export async function addPullsToRows(parts: ApiParts, rows: readonly StatusRow[]): Promise<StatusRow[]> {
  const names = rows.map(({ name }) => name)
  return addPulls(rows, await readPulls(parts, names))
}

/** Does the same with the result of `readPulls`. */
export function addPulls(rows: readonly StatusRow[], pulls: ReadonlyMap<string, PullNews>): StatusRow[] {
  return rows.map(row => {
    const news = pulls.get(row.name)
    // A service that has tried to start reports the failure itself.
    if (news === undefined || (news.failed && row['needs-attention'])) return row
    const reason = `${news.text} ${row.reason}`
    // The text of a failed pull ends with its remedy.
    const failure = { 'needs-attention': true, cause: 'image-pull-failed', remedy: null, command: null }
    return { ...row, reason, ...(news.failed && failure) }
  })
}

/** Gives the progress of the pull as the reason why a version is still starting. */
export async function addPullToDeployment(
  parts: ApiParts,
  token: string,
  report: DeploymentReport,
): Promise<DeploymentReport> {
  const news = report.state === 'starting' ? (await readPulls(parts, [token])).get(token) : undefined
  return news === undefined || news.failed ? report : { ...report, reason: news.text }
}

/** For more tokens than this, asking the store is cheaper than parsing them. */
const LOOKED_AT_MAX = 1_000

/** Reads what the hosts report about pulls, by token. The store is not asked unless one of these tokens has an image. */
export async function readPulls(parts: ApiParts, tokens: readonly string[]): Promise<ReadonlyMap<string, PullNews>> {
  const { store, services, log } = parts.options
  const hasImage = (token: string): boolean => {
    const record = parts.tokens.find(token)?.record
    return record !== undefined && mergeDefaults(record, services).image !== undefined
  }
  if (tokens.length <= LOOKED_AT_MAX && !tokens.some(hasImage)) return new Map()
  const { describePulls } = await import('@waiter/services/images')
  const reports = new Map<string, PullReport>()
  try {
    for await (const { key, value } of store.list(STORE_PREFIXES.imagePulls))
      reports.set(key.slice(STORE_PREFIXES.imagePulls.length), JSON.parse(value))
  } catch (error) {
    log.info({ err: error }, 'cannot read the progress of image pulls')
  }
  return describePulls(reports, Date.now())
}

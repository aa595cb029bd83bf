import { compareRows, type StatusRow } from '@waiter/status'
import type { ApiParts } from '../api-context.ts'
import { addPulls, readPulls } from '../images/show-pulls.ts'
import { warnOfDisks } from '../status/disk-warnings.ts'
import { noLeaderError } from '../status/no-leader.ts'

/** The query of `/overview`. */
export interface RowQuery {
  readonly owner: string | undefined
  readonly names: readonly string[] | undefined
  readonly limit: number | undefined
}

/**
 * Returns the sorted rows that a query shows, and counts those that it selects. A row costs a parse of its token, so the
 * sleeping tokens of other users get none, and neither do those beyond the limit.
 *
 * @throws WaiterError if no leader has answered yet
 */
export async function selectRows(
  parts: ApiParts,
  requester: string,
  { owner, names, limit }: RowQuery,
): Promise<{ readonly shown: readonly StatusRow[]; readonly total: number }> {
  const overview = await parts.overview()
  const isWanted = (row: Pick<StatusRow, 'name' | 'kind' | 'owner'>): boolean =>
    owner === undefined ? names !== undefined || overview.isOwn(requester, row) : owner === '*' || owner === row.owner
  const tokens: string[] = []
  for (const [name, known] of names === undefined ? parts.tokens.entries() : [])
    if (!known.isDeleted && isWanted({ name, kind: 'token', owner: known.owner })) tokens.push(name)
  const later = limit === undefined ? [] : tokens.sort().slice(limit)
  // A token with a service has a row anyway. Any other comes last, unless a version was withdrawn or a pull has failed.
  const withdrawn = later.filter(token => parts.withdrawals.has(token))
  await overview.refresh(names ?? tokens.slice(0, limit).concat(withdrawn))
  if (!overview.isInformed) throw noLeaderError(undefined, parts.options.findClockProblem?.(), await warnOfDisks(parts))
  const pulls = await readPulls(parts, names ?? tokens)
  const unpulled = later.filter(token => pulls.get(token)?.failed)
  if (unpulled.length > 0) await overview.refresh(unpulled)
  const { rows } = overview
  const named = names?.flatMap(name => rows.get(name) ?? []) ?? [...rows.values()]
  const visible = named.filter(isWanted).map(row => overview.showTo(requester, row))
  return {
    shown: addPulls(visible, pulls).sort(compareRows).slice(0, limit),
    total: visible.length + later.filter(token => !rows.has(token)).length,
  }
}

import { listWoken, warnOfWakes } from '@waiter/services'
import type { StatusRow } from '@waiter/status'
import type { ApiParts } from '../api-context.ts'
import type { SharedReads } from '../status/shared-reads.ts'

/** Says which of the tokens that this one lists in `wakes` will not start, and which of its links are refused. */
export function listWakeWarnings(
  { tokens, options }: ApiParts,
  token: string,
  isFailing?: (name: string) => boolean,
): readonly string[] {
  const findLive = (name: string) => {
    const record = tokens.find(name)?.record
    return record?.deleted === true ? undefined : record
  }
  return warnOfWakes(token, { findLive, isFailing, config: options.services, entitlements: options.entitlements })
}

/** Adds those warnings to the reason of each row, and names the listed tokens that fail. */
export async function addWakesToRows(
  parts: ApiParts,
  rows: readonly StatusRow[],
  shared?: SharedReads,
): Promise<readonly StatusRow[]> {
  const lists = ({ name, kind }: StatusRow): boolean =>
    kind === 'token' && listWoken(parts.tokens.find(name)?.record).length > 0
  if (!rows.some(lists)) return rows
  const overview = await parts.overview()
  // A token that fails has a service, so it gets a row without being named.
  if (shared === undefined) await overview.refresh([])
  const isFailing = (name: string): boolean => (shared ?? overview).rows.get(name)?.state === 'failing'
  return rows.map(row =>
    lists(row) ? { ...row, reason: [row.reason, ...listWakeWarnings(parts, row.name, isFailing)].join(' ') } : row,
  )
}

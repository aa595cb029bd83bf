import { listKnownVersions, mayChangeToken, type TokenRecord, tagsOf } from '@waiter/services'
import { describeVersions, type StatusRow, type UseFacts, type VersionStatus } from '@waiter/status'
import type { ApiCall, ApiParts } from '../api-context.ts'
import type { Overview } from '../status/overview.ts'

/** The most tokens in one answer of the status that get their versions, because each costs a read of the store. */
export const TOKENS_WITH_VERSIONS_MAX = 20

/** Reads who has called the versions of a token, as far as the requester may know. */
export async function readUse(
  call: ApiCall,
  parts: ApiParts,
  token: string,
  record: TokenRecord,
): Promise<Omit<UseFacts, 'services'>> {
  const use = await parts.versionUse.read(token, record)
  return { token, record, use, showsCallers: mayChangeToken(call.env.requester, record, parts.options.entitlements) }
}

/** Adds their versions to the rows of those tokens that have a tag, or whose callers have named a version. */
export async function addVersionsToRows<Row extends StatusRow>(
  call: ApiCall,
  parts: ApiParts,
  overview: Overview,
  rows: readonly Row[],
): Promise<readonly (Row & { readonly versions?: readonly VersionStatus[] })[]> {
  const complete = async (row: Row, index: number) => {
    const record = row.kind === 'token' ? parts.tokens.find(row.name)?.record : undefined
    if (record === undefined || index >= TOKENS_WITH_VERSIONS_MAX || !overview.hasLeader) return row
    const services = overview.servicesOf(row.name)
    const hasTags = tagsOf(record).length > 0
    if (!hasTags && listKnownVersions(record).length < 2) return row
    const facts = { ...(await readUse(call, parts, row.name, record)), services }
    const isNamed = hasTags || facts.use.uses.length > 0 || services.some(({ pinned }) => pinned !== undefined)
    return isNamed ? { ...row, versions: describeVersions(facts) } : row
  }
  return await Promise.all(rows.map(complete))
}

import { BoundedMap, WaiterError } from '@waiter/base'
import {
  type DeploymentMark,
  findDeployments,
  HISTORY_TOKENS_MAX,
  type HistoryPeriod,
  type HistoryQuery,
  type UsageHistory,
} from '@waiter/status'
import { type ApiParts, leaderOf } from '../api-context.ts'
import { badRequest } from '../contract/query.ts'

/** Viewers who ask the same within this time share one answer of the leader. */
const SHARED_MS = 2_000
const SHARED_MAX = 64

const sharedByRouter = new WeakMap<ApiParts, BoundedMap<string, Promise<UsageHistory>>>()

/**
 * Reads the history of some tokens, of a service, or of all services.
 *
 * @throws WaiterError WTR_NO_SUCH_SERVICE (404) if a token does not exist
 */
export async function readHistory(
  parts: ApiParts,
  subject: Omit<HistoryQuery, 'period'>,
  period: HistoryPeriod,
): Promise<UsageHistory> {
  const tokens = [...new Set(subject.tokens)].sort()
  if (tokens.length > HISTORY_TOKENS_MAX) throw badRequest(`Name at most ${HISTORY_TOKENS_MAX} tokens`)
  const writes = await Promise.all(tokens.map(token => listWrites(parts, token)))
  // A write of a token changes the key, so that a new token of the same name does not get the answer for the old one.
  const history = await share(parts, { ...subject, tokens, period }, JSON.stringify(writes.map(all => all[0]?.time)))
  // The token knows its last few writes, even those that no request has followed. The leader knows the earlier ones.
  const marks = tokens.length === 1 ? [...history.deployments, ...writes.flat()] : []
  return { ...history, deployments: findDeployments(marks, history.start) }
}

/** Lists a token's writes, newest first. */
async function listWrites(parts: ApiParts, token: string): Promise<DeploymentMark[]> {
  const { inspector } = await parts.overview()
  const record = await parts.tokenService.readLive(token)
  if (record === undefined)
    throw new WaiterError(`No token is named ${token}`, { code: 'WTR_NO_SUCH_SERVICE', status: 404 })
  return inspector.versionsOf(token, record, record.owner).map(({ record: write, serviceId }) => ({
    time: new Date(write['last-update-time'] ?? 0).toISOString(),
    version: write.version ?? null,
    'service-id': serviceId ?? null,
  }))
}

function share(parts: ApiParts, query: HistoryQuery, revision: string): Promise<UsageHistory> {
  const shared = sharedByRouter.getOrInsertComputed(
    parts,
    () => new BoundedMap<string, Promise<UsageHistory>>(SHARED_MAX),
  )
  const key = JSON.stringify({ ...query, user: undefined }) + revision
  const known = shared.get(key)
  if (known !== undefined) return known
  const answer = leaderOf(parts).readHistory(query)
  const forget = (): void => void shared.delete(key)
  shared.setNewest(key, answer)
  answer.then(() => setTimeout(forget, SHARED_MS).unref(), forget)
  return answer
}

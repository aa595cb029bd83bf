// The checks and notices that other endpoints need because of data directories.

import { isLeftBehind } from '@waiter/applications'
import { WaiterError } from '@waiter/base'
import {
  describeKeptData,
  findDataProblem,
  type JsonObject,
  listed,
  mayOperate,
  type PrivateIdentity,
  type TokenRecord,
} from '@waiter/services'
import { type ApiCall, type ApiParts, mayManage, userOf } from '../api-context.ts'
import { listDataRecords, readCreatedData } from '../operations/data-records.ts'
import { tokenRefusal } from '../writers/token-refusals.ts'
import { leaveDataBehind, noticeFormerData } from './former-directories.ts'

/** An editor may know of the directory of the token's present owner, but not of those of earlier owners. */
export function maySeeData(call: ApiCall, parts: ApiParts, { token, owner }: PrivateIdentity): boolean {
  if (mayManage(call, parts, owner)) return true
  const live = parts.tokens.find(token)?.record
  return live?.owner === owner && mayOperate(call.env.requester, live, parts.options.entitlements)
}

/**
 * Refuses a token whose instances could not get its existing directory. The leader and the host check this again at
 * every start, so the check is skipped for requesters who may not see the directory.
 *
 * @throws WaiterError WTR_TOKEN_REFUSED (409)
 */
export async function requireSameDataUser(
  call: ApiCall,
  parts: ApiParts,
  token: string,
  body: JsonObject,
): Promise<void> {
  if (body['data-directory'] !== true || body['deleted'] === true) return
  const stored = parts.tokens.find(token)?.record
  const owner = body['owner'] ?? (isNew(parts, token) ? userOf(call) : stored?.owner)
  const named = body['run-as-user'] ?? '*'
  const user = named === '*' ? parts.options.services.oneUser : named
  if (typeof owner !== 'string' || typeof user !== 'string' || !maySeeData(call, parts, { token, owner })) return
  const record = await readCreatedData(parts.options.store, { token, owner })
  const problem =
    record && !isLeftBehind(record, stored, readWishes(call, body)) ? findDataProblem(record, { user }) : undefined
  if (problem === undefined) return
  throw tokenRefusal(token, 409, `${problem.message} ${problem.advice}`)
}

function isNew({ tokens }: ApiParts, token: string): boolean {
  const stored = tokens.find(token)?.record
  return stored === undefined || stored.deleted === true
}

/**
 * Lets a new token start without the directory that Waiter chose for an earlier one. Call `prepare` between the decision
 * on a write and the write, and `notice` afterwards. A write in admin mode copies a token, which keeps its data.
 */
export function guardNewToken(call: ApiCall, parts: ApiParts, token: string, body: JsonObject) {
  const identity = { token, owner: typeof body['owner'] === 'string' ? body['owner'] : userOf(call) }
  const named = body['run-as-user'] ?? '*'
  const user = named === '*' ? (parts.options.services.oneUser ?? userOf(call)) : String(named)
  let mayHaveFormer = false
  return {
    prepare: async (): Promise<void> => {
      if (!isNew(parts, token) || call.req.query('update-mode') === 'admin') return
      // An earlier attempt may have moved the directory, and failed to write the token.
      mayHaveFormer ||= parts.tokens.find(token) !== undefined
      if (await leaveDataBehind(parts, { ...identity, user }, readWishes(call, body))) mayHaveFormer = true
    },
    // The token is written already, so a failed read must not turn the response into an error.
    notice: async (): Promise<readonly string[]> =>
      mayHaveFormer ? await noticeFormerData(parts.options.store, identity, userOf(call)).catch(() => []) : [],
  }
}

/**
 * Returns a notice if a write or deletion has left a data directory behind.
 *
 * @param change the token before and after; `after` is undefined for a deletion
 */
export async function noticeKeptData(
  call: ApiCall,
  { options }: ApiParts,
  token: string,
  { before, after }: { readonly before: TokenRecord | undefined; readonly after: TokenRecord | undefined },
): Promise<readonly string[]> {
  if (before === undefined) return []
  const isSameUse = after?.owner === before.owner && after['data-directory'] === true
  if (after !== undefined && (isSameUse || before.deleted === true || before['data-directory'] !== true)) return []
  // The token is written already, so a failed read must not turn the response into an error.
  const record = await readCreatedData(options.store, { token, owner: before.owner }).catch(() => undefined)
  if (record === undefined) return []
  const isHandedOver = after !== undefined && after.owner !== before.owner
  const start = isHandedOver ? `${after.owner} does not get the data directory of ${before.owner}. ` : ''
  return [start + describeKeptData(record, userOf(call))]
}

/** @throws WaiterError WTR_DATA_IN_USE (409) if the node is the last one of a host that has data directories */
export async function requireNoDataOn({ options }: ApiParts, nodeId: string): Promise<void> {
  const records = (await listDataRecords(options.store)).filter(({ record }) => record.state === 'created')
  if (records.length === 0) return
  const members = (await options.cluster?.members())?.members ?? []
  const hostId = members.find(member => member.nodeId === nodeId)?.hostId
  if (members.some(member => member.hostId === hostId && member.nodeId !== nodeId && !member.isLeaving)) return
  const tokens = records.filter(({ record }) => record.host === hostId).map(({ record }) => record.token)
  if (tokens.length === 0) return
  throw new WaiterError(
    `${nodeId} is the last node of a host that has the data directories of: ${listed(tokens)}. Move them first ` +
      '(waiter data assign) or remove them (waiter data remove). With --force the node leaves anyway, and these tokens cannot start.',
    { code: 'WTR_DATA_IN_USE', status: 409, details: { node: nodeId } },
  )
}

/** Only a deployment chooses keys for its user. Whoever else writes them, as from an export, asks for the data. */
function readWishes(call: ApiCall, body: JsonObject): JsonObject {
  const { 'automatic-keys': _, ...own } = body
  return call.req.query('deployment') === undefined ? own : body
}

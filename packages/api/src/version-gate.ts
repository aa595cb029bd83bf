import { WaiterError } from '@waiter/base'
import {
  explainUnknown,
  FEATURES_SINCE,
  type Feature,
  findUnknown,
  type JsonObject,
  listNovelties,
  type Novelty,
} from '@waiter/services'
import { type ApiParts, leaderOf } from './api-context.ts'
import { requireGuards } from './writers/require-guards.ts'

/** @throws WaiterError 409 if the body brings a key or a part of a value that a member of the cluster does not know */
export async function requireKnownKeys(parts: ApiParts, token: string, body: JsonObject): Promise<void> {
  const stored = parts.tokens.find(token)?.record
  await requireKnown(parts, token, listNovelties(body, stored as JsonObject | undefined, parts.options.services))
  await requireGuards(body, stored, () => leaderOf(parts))
}

/** @throws WaiterError 409 if a member of the cluster runs a release that lacks the feature */
export async function requireFeature(parts: ApiParts, token: string, feature: Feature): Promise<void> {
  await requireKnown(parts, token, [{ name: feature, since: FEATURES_SINCE[feature], effect: 'ignore' }])
}

async function requireKnown(parts: ApiParts, token: string, novelties: readonly Omit<Novelty, 'key'>[]): Promise<void> {
  if (novelties.length === 0) return
  const members = (await parts.options.cluster?.members())?.members ?? []
  const [unknown] = findUnknown(novelties, members)
  if (unknown === undefined) return
  throw new WaiterError(explainUnknown(unknown), { code: 'WTR_TOKEN_REFUSED', status: 409, details: { token } })
}

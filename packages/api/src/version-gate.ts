import { WaiterError } from '@waiter/base'
import { explainUnknown, findUnknown, type JsonObject, listNovelties } from '@waiter/services'
import type { ApiParts } from './api-context.ts'

/** @throws WaiterError 409 if the body brings a key or a part of a value that a member of the cluster does not know */
export async function requireKnownKeys(parts: ApiParts, token: string, body: JsonObject): Promise<void> {
  const stored = parts.tokens.find(token)?.record
  const novelties = listNovelties(body, stored as JsonObject | undefined)
  if (novelties.length === 0) return
  const members = (await parts.options.cluster?.members())?.members ?? []
  const [unknown] = findUnknown(novelties, members)
  if (unknown === undefined) return
  throw new WaiterError(explainUnknown(unknown), { code: 'WTR_TOKEN_REFUSED', status: 409, details: { token } })
}

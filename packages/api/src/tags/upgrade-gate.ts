import { askRouters } from '@waiter/router'
import { explainUnknown, findMemberLacking, type TokenRecord } from '@waiter/services'
import { type ApiParts, leaderOf } from '../api-context.ts'

const SINCE = '0.6.0'
const ASK_TIMEOUT_MS = 2_000
/** A router does not ask the others again for this long after all have said yes. */
const CONFIRMED_MS = 60_000
const confirmedAtMs = new WeakMap<ApiParts, number>()

/**
 * Says why no address may be issued yet. A router of an earlier release would give an address to a token with a wildcard,
 * and drop the tags when it writes the token. Returns undefined if all know addresses, as they do once a token has tags.
 */
export async function explainUpgrade(parts: ApiParts, record: TokenRecord): Promise<string | undefined> {
  const nowMs = performance.now()
  const isConfirmed = nowMs < (confirmedAtMs.get(parts) ?? Number.NEGATIVE_INFINITY) + CONFIRMED_MS
  if (isConfirmed || record['version-tags'] !== undefined) return undefined
  const member = findMemberLacking((await parts.options.cluster?.members())?.members ?? [], SINCE)
  if (member !== undefined) return explainUnknown({ member, effect: 'ignore', name: 'tags', since: SINCE })
  const { answers, silentRouterIds } = await askRouters(leaderOf(parts), 'knows-addresses', null, ASK_TIMEOUT_MS)
  const [earlier] = [...answers].find(([, answer]) => answer !== true) ?? []
  if (earlier !== undefined)
    return `The router ${earlier} runs an earlier release, which would ignore tags. Upgrade all hosts first.`
  if (silentRouterIds.length > 0)
    return `The router ${silentRouterIds[0]} has not said whether it knows tags. Try again.`
  confirmedAtMs.set(parts, nowMs)
  return undefined
}

import { WaiterError } from '@waiter/base'
import type { LeaderApi } from '@waiter/protocol'
import type { JsonObject, TokenRecord } from '@waiter/services'

const ASK_TIMEOUT_MS = 2_000

/**
 * Lets a token become internal only if every router says that it guards such services. The version gate knows only
 * control nodes, and a router of an earlier release would serve the token to everybody.
 *
 * @throws WaiterError 503 until that is so
 */
export async function requireGuards(
  body: JsonObject,
  stored: TokenRecord | undefined,
  leader: () => Pick<LeaderApi, 'askRouters'>,
): Promise<void> {
  if (body['internal'] !== true || (stored?.internal === true && stored.deleted !== true)) return
  const { answers, silentRouterIds } = await leader().askRouters('guards-internal', null, ASK_TIMEOUT_MS)
  const earlier = answers.find(({ answer }) => answer !== true)?.routerId
  if (earlier === undefined && silentRouterIds.length === 0) return
  const message =
    earlier === undefined
      ? `The router ${silentRouterIds[0]} has not said whether it knows internal. Try again.`
      : `The router ${earlier} runs an earlier release, which would ignore internal. Upgrade all hosts first.`
  throw new WaiterError(message, { code: 'WTR_TOKEN_REFUSED', status: 503 })
}

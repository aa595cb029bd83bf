import type { LeaderApi } from '@waiter/protocol'
import { explainUnknown, findMemberLacking, type MemberRelease } from '@waiter/services'

const SINCE = '0.6.0'
const ASK_TIMEOUT_MS = 2_000

/**
 * Says why no address may be issued yet. A router of an earlier release would give an address to a token with a wildcard,
 * and drop the tags when it writes the token. Returns undefined if all members and routers know addresses.
 */
export async function explainAddressesWait(
  members: readonly MemberRelease[],
  leader: () => Pick<LeaderApi, 'askRouters'>,
): Promise<string | undefined> {
  const member = findMemberLacking(members, SINCE)
  if (member !== undefined) return explainUnknown({ member, effect: 'ignore', name: 'tags', since: SINCE })
  const { answers, silentRouterIds } = await leader().askRouters('knows-addresses', null, ASK_TIMEOUT_MS)
  const earlier = answers.find(({ answer }) => answer !== true)?.routerId
  if (earlier !== undefined)
    return `The router ${earlier} runs an earlier release, which would ignore tags. Upgrade all hosts first.`
  return silentRouterIds.length === 0
    ? undefined
    : `The router ${silentRouterIds[0]} has not said whether it knows tags. Try again.`
}

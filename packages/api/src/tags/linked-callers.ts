import { isPermitted, listed, refuseCallee, roleTowardsToken } from '@waiter/services'
import type { ApiCall, ApiParts } from '../api-context.ts'
import { flag } from '../contract/query.ts'
import { tokenFailure } from '../writers/token-refusals.ts'

export const BREAK_LINKS: ReturnType<typeof flag> = flag('Also if the `links` of other tokens name it.')

/**
 * Stops the deletion of a token or a tag that a working link names. It leaves a requester without the right to the
 * deletion's own refusal.
 *
 * @throws WaiterError 409, with the callers in `linked-from`
 */
export function requireUnlinked(call: ApiCall, { tokens, options }: ApiParts, token: string, tag?: string): void {
  const { entitlements, services: config } = options
  const findLive = (name: string) => (tokens.find(name)?.isDeleted ? undefined : tokens.find(name)?.record)
  const record = findLive(token)
  if (record === undefined || call.req.query('break-links') === 'true') return
  const role = roleTowardsToken(call.env.requester, record, entitlements)
  if (!isPermitted(tag === undefined ? 'hand-over' : 'change-token', role)) return
  const links = tokens.callers
    .list(token)
    .filter(link => (tag === undefined ? link.caller !== token : link.tag === tag))
    .filter(
      ({ caller, target }) => !refuseCallee(target, tokens.find(caller)!.owner, { findLive, entitlements, config }),
    )
  const callers = [...new Set(links.map(({ caller }) => caller))]
  if (callers.length === 0) return
  const what = tag === undefined ? token : `the tag ${tag} of ${token}`
  const message = `The links of ${listed(callers)} name ${what}, and their calls would fail. Change those links first, or add --break-links.`
  throw tokenFailure({ status: 409, message, details: { token, 'linked-from': listed(callers) } })
}

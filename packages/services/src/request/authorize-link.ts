// A call through a link must pass three checks: its token still has the link, the callee's version is open, and
// `authorizeRequest` admits `subjectOfServices` of the owner.
import { quoteWord } from '@waiter/base'
import { isWakesConfirmed } from '../access/confirmed-wakes.ts'
import { type Entitlements, subjectOfServices } from '../access/entitlements.ts'
import type { ServicesConfig } from '../config.ts'
import type { LinkClaim } from '../model/link.ts'
import type { TokenRecord } from '../model/token.ts'
import { findVersion, isOpenVersion } from '../tokens/addressed-version.ts'
import { listLinks, readTarget } from '../tokens/token-links.ts'
import { authorizeRequest } from './authorize-request.ts'
import { resolveDescriptor } from './resolve-descriptor.ts'

export interface LinkLookup {
  /** Returns undefined if the token is deleted or absent. */
  readonly findLive: (name: string) => TokenRecord | undefined
  readonly entitlements: Entitlements
  readonly config: ServicesConfig
}

/**
 * Says why the caller's token no longer grants a link. The tag may differ from the present one, so that the previous
 * version keeps working during a deployment that changes it.
 */
export function refuseCaller({ caller, owner, target }: LinkClaim, lookup: LinkLookup): string | undefined {
  const record = lookup.findLive(caller)
  const { callee } = readTarget(target)
  if (record === undefined || !listLinks(record).some(link => link.callee === callee))
    return `${caller} has no link to ${callee} at present`
  if (record.owner !== owner) return `${caller} has changed its owner since this instance started`
  if (isWakesConfirmed(record, lookup.entitlements)) return undefined
  return `the links of ${caller} come from a former owner, and its owner has not written it since`
}

/** Says why the services of an owner cannot call a token or one of its tags. */
export function refuseCallee(target: string, owner: string, lookup: LinkLookup): string | undefined {
  const { findLive, entitlements, config } = lookup
  const { callee, tag } = readTarget(target)
  const record = findLive(callee)
  if (record === undefined) return `no token is named ${callee}`
  const requester = subjectOfServices(owner)
  const resolved = resolveDescriptor({
    headers: new Map([['token', callee]]),
    host: undefined,
    findToken: findLive,
    requester,
    isOneUser: config.oneUser !== undefined,
    entitlements,
    config,
  })
  const verdict = resolved.ok ? authorizeRequest(resolved.value, requester, entitlements) : resolved
  if (!verdict.ok) {
    if (verdict.error.status !== 403) return `${callee} cannot run yet`
    return `${owner} may not call ${callee}. Its owner decides that with permitted-user`
  }
  // The callee's owner could otherwise run any command as the caller's owner.
  if (resolved.ok && resolved.value.runAsUserSource === 'requester' && record.owner !== owner)
    return `${callee} has no run-as-user, so the command of ${record.owner} would run as ${owner}`
  if (tag === undefined) return undefined
  const version = findVersion(record, tag)
  // Another token with the name of the address would get the calls.
  if (version === undefined || findLive(target) !== undefined)
    return `${callee} has no tag ${tag}. To set it: waiter tag set ${quoteWord(callee)} ${tag}`
  return isOpenVersion(version) ? undefined : `the tag ${tag} of ${callee} is closed`
}

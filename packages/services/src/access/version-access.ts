import type { ServicesConfig } from '../config.ts'
import type { PreviousToken, TokenRecord } from '../model/token.ts'
import type { Discovery } from '../tokens/discovery.ts'
import type { Entitlements } from './entitlements.ts'
import { mayReadTokenEnv } from './env-access.ts'
import { wouldPublish } from './would-publish.ts'

/** The user to whom a token is shown. */
export interface TokenViewer {
  /** Undefined if the user is unknown. */
  readonly requester: string | undefined
  readonly entitlements: Entitlements
  /**
   * True if the request was sent, with the user's login, by a web page that the token's service served. The token's
   * current owner controls such a page.
   */
  readonly isPage?: boolean
}

/**
 * Returns the owner of a version if the token has changed owner since then. This applies even if the token later
 * returned to that owner, because an owner can give a token to anybody and remain its editor.
 *
 * @param version the record itself, or an entry of its history
 */
function formerOwnerOf(record: TokenRecord, version: PreviousToken): string | undefined {
  let { owner } = record
  let hasChanged = false
  for (let at: PreviousToken | undefined = record; at !== undefined; at = at.previous) {
    owner = at.owner ?? owner
    hasChanged ||= owner !== record.owner
    if (at === version) break
  }
  return hasChanged ? owner : undefined
}

/**
 * Returns true if this earlier version of a request's tokens had a different owner. Waiter never restarts such a
 * version.
 */
export function isOfFormerOwner(latest: Discovery, former: Discovery): boolean {
  return latest.records.some(
    ({ record }, index) => formerOwnerOf(record, former.records[index]?.record ?? record) !== undefined,
  )
}

/**
 * Returns true if an earlier version may serve requests in place of the latest. No version from before a deletion may.
 * A former owner's version may do so only if it requires the same authentication, and has neither secrets nor a data
 * directory, which the new owner must not get.
 */
export function mayServeInPlaceOf(
  latest: Discovery,
  former: Discovery,
  config: Pick<ServicesConfig, 'oneUser'>,
): boolean {
  if (wouldPublish(former.template, latest.template, config)) return false
  if (latest.records.some(({ record }, index) => wasDeletedSince(record, former.records[index]?.record ?? record)))
    return false
  const authenticationOf = ({ template }: Discovery): string => template.authentication ?? 'standard'
  if (!isOfFormerOwner(latest, former)) return true
  if (former.records.some(({ record }) => record['secrets-id'] !== undefined || record['data-directory'] === true))
    return false
  return authenticationOf(latest) === authenticationOf(former)
}

function wasDeletedSince(record: TokenRecord, version: PreviousToken): boolean {
  for (let at: PreviousToken | undefined = record; at !== undefined && at !== version; at = at.previous)
    if (at.deleted === true) return true
  return false
}

/**
 * Returns true if a user may read this version's `env`. The current owner, editor and run-as user inherit no rights
 * from former owners.
 */
export function mayReadVersion(record: TokenRecord, version: PreviousToken, viewer: TokenViewer): boolean {
  const { requester, entitlements, isPage = false } = viewer
  const owner = formerOwnerOf(record, version)
  if (owner === undefined) return mayReadTokenEnv(requester, record, entitlements)
  return !isPage && mayReadTokenEnv(requester, { owner }, entitlements)
}

import {
  listTagsAtStake,
  type PresentToken,
  type PreviousToken,
  type TokenRecord,
  tagsOf,
  warnOfTags,
} from '@waiter/services'
import { refuseEndOfTags } from '@waiter/services/use'
import type { ApiParts } from '../api-context.ts'
import { tokenRefusal } from '../writers/token-refusals.ts'

export function presentOf(parts: ApiParts, token: string, record: TokenRecord): PresentToken {
  return { token, record, rollout: parts.rollouts.find(token, record), config: parts.options.services }
}

/** Says what a write does to the tags that the token had before it. */
export function warnOfTagsOf(
  parts: ApiParts,
  token: string,
  before: TokenRecord | undefined,
  next: PreviousToken,
): readonly string[] {
  return before?.['version-tags'] === undefined ? [] : warnOfTags(next, presentOf(parts, token, before))
}

/** Refuses a write that would disable a tag which is in use. */
export async function requireUnusedTags(
  parts: ApiParts,
  token: string,
  before: TokenRecord | undefined,
  next: PreviousToken | undefined,
): Promise<void> {
  if (before === undefined || next === undefined || tagsOf(before).length === 0) return
  const disabled = listTagsAtStake(next, presentOf(parts, token, before))
  if (disabled.length === 0) return
  const message = refuseEndOfTags(token, disabled, await parts.versionUse.read(token, before), Date.now())
  if (message !== undefined) throw tokenRefusal(token, 409, message)
}

/** Names a token's tags, so that a client asks what a write would do to them only if there are any. */
export function tagsHeader(record: TokenRecord | undefined): Record<string, string> {
  const names = tagsOf(record).map(({ name }) => name)
  return names.length === 0 ? {} : { 'x-waiter-tags': names.join(', ') }
}

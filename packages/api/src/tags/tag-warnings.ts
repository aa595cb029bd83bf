import { type PresentToken, type PreviousToken, type TokenRecord, warnOfTags } from '@waiter/services'
import type { ApiParts } from '../api-context.ts'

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

import { type PresentToken, type PreviousToken, type TokenRecord, tagsOf, warnOfTags } from '@waiter/services'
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

/** Names a token's tags, so that a client asks what a write would do to them only if there are any. */
export function tagsHeader(record: TokenRecord | undefined): Record<string, string> {
  const names = tagsOf(record).map(({ name }) => name)
  return names.length === 0 ? {} : { 'x-waiter-tags': names.join(', ') }
}

import type { ReleaseRecord } from '@waiter/releases'
import { STORE_PREFIXES, type TokenRecord } from '@waiter/services'
import type { ApiParts } from '../api-context.ts'

const NAMES_SHOWN_MAX = 5

/** Warns if a write changes variables but keeps a built release, whose files may have the earlier values. */
export async function warnOfStaleBuild(
  { options }: ApiParts,
  before: TokenRecord | undefined,
  after: TokenRecord | undefined,
): Promise<readonly string[]> {
  if (after?.release === undefined || after.release !== before?.release) return []
  const names = Object.keys({ ...before.env, ...after.env }).filter(name => before.env?.[name] !== after.env?.[name])
  if (names.length === 0) return []
  // The token is written, so a failed read must not fail the request.
  const entry = await options.store.get(STORE_PREFIXES.releases + after.release).catch(() => undefined)
  if (entry === undefined || (JSON.parse(entry.value) as ReleaseRecord).build === undefined) return []
  const shown = names.slice(0, NAMES_SHOWN_MAX).join(', ') + (names.length > NAMES_SHOWN_MAX ? ' or others' : '')
  return [`The code was built before this change. If its build reads ${shown}, run waiter deploy again.`]
}

import { findPlatform, resolveVersion, type TokenRecord } from '@waiter/services'
import type { ApiParts } from '../api-context.ts'

/** Returns a warning if the pods of a token that was just written lack a grant or an image. */
export async function warnOfRefusal(
  { options }: ApiParts,
  token: string,
  record: TokenRecord,
): Promise<readonly string[]> {
  const config = options.services
  const { name, kind } = findPlatform(record, config)
  if (kind !== 'kubernetes' || record.deleted === true) return []
  // Without a fixed run-as-user, the service runs as whoever sends the request, which is most likely the owner.
  const resolved = resolveVersion(record, { token, config, requester: record.owner })
  const refusal = resolved.ok ? await options.findRefusal?.(name, resolved.value.effective) : undefined
  return refusal === undefined ? [] : [`This token cannot run. ${refusal}`]
}

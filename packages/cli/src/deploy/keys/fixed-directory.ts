import type { JsonObject } from '@waiter/documents'
import { withFixedDirectory } from '@waiter/services/data'
import type { CommonFacts, Ruling } from './rule.ts'

/** Gives new code a fixed directory. The key alone must not restart a service. */
export function chooseFixedDirectory({ stored, built, kept }: CommonFacts, body: JsonObject): Ruling {
  if (built === undefined || body['release'] === stored['release']) return {}
  return { body: withFixedDirectory(body, kept?.startPaths) }
}

import { nameSome, WaiterError } from '@waiter/base'
import type { JsonObject } from '@waiter/documents'
import { listReplaced, type PreviousToken, planPromotion, type TokenRecord } from '@waiter/services'
import { liesIn } from '@waiter/services/data'
import { ERRORS } from '../../errors.ts'
import { keepOf } from './kept-paths.ts'
import type { Ruling, TagFacts } from './rule.ts'

const CONFLICT = 409
const SPLIT = 'traffic-split'

/**
 * Takes the keys of the tagged version, except for those that a promotion leaves alone, and those that have changed
 * while the promotion waited.
 *
 * @throws WaiterError if the token has begun to keep data since, which a deployment of the code would keep too
 */
export function restoreTagged({ tag, tagged, plannedFor, stored }: TagFacts): Ruling {
  // The cluster leaves a traffic split in its plan only if that was set after the trial.
  const split = tagged[SPLIT] === undefined || stored[SPLIT] === undefined ? {} : { [SPLIT]: stored[SPLIT] }
  const body: JsonObject = { ...applyVersion(tagged, stored, plannedFor), ...split }
  const dropped = (keepOf(stored) ?? []).filter(path => !keepOf(body)?.some(kept => liesIn(path, kept)))
  const lacksDirectory = stored['data-directory'] === true && body['data-directory'] !== true
  if (dropped.length === 0 && !lacksDirectory) return { body }
  const data = dropped.length > 0 ? nameSome(dropped) : 'a data directory'
  throw new WaiterError(
    `The token keeps ${data}, and the version with the tag ${tag} would start without that. Deploy its code with waiter deploy instead.`,
    { code: ERRORS.refused, status: CONFLICT },
  )
}

/** Returns the token as the promotion of a version leaves it. @param base the token from which the version was made */
export function applyVersion(version: JsonObject, stored: JsonObject, base = stored): JsonObject {
  const replaced = listReplaced(version as PreviousToken, base as PreviousToken)
  return planPromotion(version as PreviousToken, stored as PreviousToken as TokenRecord, replaced) as JsonObject
}

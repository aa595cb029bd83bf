// The defaults of a service that `waiter deploy` or a Kubernetes object describes. They are written into its token, so
// that every release runs the same service. A token from the API has the original's defaults instead.
import type { JsonObject } from '../values/json.ts'
import { TUNED_LEVEL } from './scaling-choice.ts'

/** The defaults of an image, of whose server nothing is known. The level applies without `auto-tune`. */
export const IMAGE_SERVER_DEFAULTS = { 'concurrency-level': 80, 'termination-grace-period-secs': 30 } as const

/**
 * Returns the defaults for routing and scaling. The owner's keys win over them.
 *
 * @param chosen the keys that the owner, the token's profile or the cluster's operator has set
 */
export function chooseDeployedDefaults(chosen: JsonObject): JsonObject {
  const policy = chosen['scaling-policy']
  const isTuned = (policy ?? 'adaptive') === 'adaptive' && chosen['auto-tune'] !== false
  // `auto-tune` implies the policy. Without it, one of the original's settings would choose another.
  const namesPolicy = policy === undefined && !isTuned
  const staysUntilIdle =
    namesPolicy && chosen['idle-timeout-mins'] !== undefined && chosen['min-instances'] === undefined
  return {
    ...(chosen['own-paths'] === undefined && { 'own-paths': true }),
    ...(isTuned && { 'auto-tune': true, 'concurrency-level': TUNED_LEVEL }),
    ...(namesPolicy && { 'scaling-policy': 'adaptive' }),
    ...(staysUntilIdle && { 'min-instances': 1 }),
  }
}

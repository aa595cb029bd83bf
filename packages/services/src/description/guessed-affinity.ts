import type { ServiceDescription } from '../model/description.ts'

/**
 * The entry of `metadata` in which `waiter deploy` repeats an `affinity` that it has guessed. It is no key of its own,
 * so that nodes and commands of every release accept it and carry it along. Those of earlier releases bind every client.
 */
export const GUESSED_AFFINITY = 'guessed-affinity'

/**
 * Returns true if the service's `affinity` applies only to clients that the application has given a session.
 *
 * @param deployKeys the token's `deploy-keys`. A command of an earlier release leaves the entry in the token when the
 *   owner writes `affinity` into the folder, and only this list shows that.
 */
export function isAffinityGuessed(
  { affinity, metadata }: ServiceDescription,
  deployKeys: readonly string[] = [],
): boolean {
  if (affinity === undefined || metadata?.[GUESSED_AFFINITY] !== affinity) return false
  return !deployKeys.includes('affinity') || deployKeys.includes(`metadata.${GUESSED_AFFINITY}`)
}

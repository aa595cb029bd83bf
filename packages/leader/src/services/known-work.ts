import { type EffectiveDescription, findStatedWorkers, isBypassService, type StatedWorkers } from '@waiter/services'
import { hashText } from '@waiter/slots'

/** Returns the workers that `auto-tune` begins with. */
export function statedWorkersOf(effective: EffectiveDescription): StatedWorkers | undefined {
  const isTuned = effective['auto-tune'] === true && (effective['scaling-policy'] ?? 'adaptive') === 'adaptive'
  return isTuned && !isBypassService(effective) ? findStatedWorkers(effective) : undefined
}

/** Two services with the same hash may share a learned level. The hash ignores the code, which a deployment changes. */
export function hashCommand(effective: EffectiveDescription): number {
  const { cmd, env, mem, image, 'concurrency-level': most } = effective
  const repository = image?.replace(/(?::[^:/@]*)?(?:@.*)?$/, '')
  const variables = Object.entries(env ?? {}).sort()
  return hashText(JSON.stringify([cmd, variables, mem, repository, most, findStatedWorkers(effective)?.count]))
}

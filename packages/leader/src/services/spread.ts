import type { ManagedService } from './managed-service.ts'

/** Decides whether routers spread the service's requests. Returns true if that has changed, so that they must be told. */
export function updateSpread(service: ManagedService): boolean {
  const before = service.isSpread
  // Until a new leader has a learner, the stored reserve stands for its order.
  const isOrdered = service.learner?.isSpread ?? service.storedLevel?.reserve !== undefined
  service.isSpread = isOrdered && hasDefaultBalancing(service)
  return service.isSpread !== before
}

function hasDefaultBalancing({ definition: { core, effective } }: ManagedService): boolean {
  return effective['load-balancing'] === 'oldest' && core['load-balancing'] !== 'oldest'
}

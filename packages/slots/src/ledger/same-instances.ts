import type { AssignedInstance } from '../slot.ts'

/** Compares two lists of assigned instances, ignoring their order. */
export function areSameInstances(a: readonly AssignedInstance[], b: readonly AssignedInstance[]): boolean {
  if (a.length !== b.length) return false
  if (a.every((instance, at) => isSameInstance(instance, b[at]!))) return true
  const before = new Map(a.map(instance => [instance.instanceId, instance]))
  return b.every(instance => {
    const other = before.get(instance.instanceId)
    return other !== undefined && isSameInstance(other, instance)
  })
}

export function isSameInstance(a: AssignedInstance, b: AssignedInstance): boolean {
  if (a === b) return true
  return (
    a.instanceId === b.instanceId &&
    a.slots === b.slots &&
    a.host === b.host &&
    a.port === b.port &&
    a.startedAtMs === b.startedAtMs &&
    (a.expired === true) === (b.expired === true) &&
    (a.isSessionsOnly === true) === (b.isSessionsOnly === true) &&
    (a.isTested === true) === (b.isTested === true)
  )
}

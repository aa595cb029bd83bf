import type { AssignmentChange, InstancesChange } from '@waiter/protocol'

/** Merges two parts of a split assignment. The later part wins for duplicate services and for top-level fields. */
export function joinAssignments(earlier: AssignmentChange | undefined, later: AssignmentChange): AssignmentChange {
  if (earlier === undefined) return later
  const replaced = new Set([...later.removals, ...later.upserts.map(({ definition }) => definition.id)])
  return {
    ...later,
    upserts: [...earlier.upserts.filter(({ definition }) => !replaced.has(definition.id)), ...later.upserts],
    removals: [...earlier.removals.filter(id => !replaced.has(id)), ...later.removals],
  }
}

/** Merges two parts of a split update of healthy instances. The later part wins for duplicate services. */
export function joinInstances(earlier: InstancesChange | undefined, later: InstancesChange): InstancesChange {
  if (earlier === undefined) return later
  const replaced = new Set(later.services.map(({ serviceId }) => serviceId))
  const kept = earlier.services.filter(({ serviceId }) => !replaced.has(serviceId))
  return { ...later, services: [...kept, ...later.services] }
}

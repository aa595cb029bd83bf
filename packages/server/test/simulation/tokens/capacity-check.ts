import type { SimInstance } from './sim-instance.ts'
import type { TokenWorld } from './token-world.ts'

/** The surplus from the absence of a host has stopped this long after its return, even if it was busy. */
const SURPLUS_MS = 60_000

/** The rule T11 of README.md. Called when an instance has started. */
export function checkCapacity(world: TokenWorld, started: SimInstance): void {
  const { mix, machines, checks, time } = world
  // The children of a failed instance may outlive it, and no capacity counts them.
  const counted = [...world.instances.values()].filter(({ isFailing }) => !isFailing)
  if (counted.length <= mix.room || machines.some(one => checks.wasAway(one, time.nowMs - SURPLUS_MS))) return
  // A host may restart a failed instance before that one has ended.
  const expired = [...world.instances.values()].filter(one => checks.changes.isReplacing(one))
  const replacing = new Set(expired.map(one => one.definition.id))
  const isQuota = mix.settings.capacity?.quotas.size !== 0
  const countDistinct = (keyOf: (one: SimInstance) => string): number => new Set(counted.map(keyOf)).size
  const successors = isQuota ? countDistinct(one => one.definition.id) - countDistinct(one => one.program.token) : 0
  if (counted.length > mix.room + replacing.size + successors)
    checks.fail('capacity', `${started} starts, although there is room for ${mix.room}: ${counted.join(', ')}`)
}

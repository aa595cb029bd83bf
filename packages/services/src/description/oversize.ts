import { describeObstacle, type Obstacle } from '../causes/causes.ts'
import type { ResourceLimits } from '../config.ts'
import type { ServiceDescription } from '../model/description.ts'

/** Explains why not even one instance fits into the empty cluster or the user's whole quota. Undefined if one fits. */
export function findOversize(
  { cpus = 0, mem = 0 }: Pick<ServiceDescription, 'cpus' | 'mem'>,
  user: string,
  limits: ResourceLimits | undefined,
): Obstacle<'too-large'> | undefined {
  if (limits === undefined) return undefined
  const places = [
    ['the capacity of the cluster', 'scaling.capacity', limits.capacity],
    [`the quota of ${user}`, 'scaling.quotas', limits.quotas.get(user) ?? limits.quotas.get('*')],
  ] as const
  for (const [place, key, limit] of places) {
    if (limit === undefined || (cpus <= limit.cpus && mem <= limit.memMb)) continue
    const [name, size, most] = mem > limit.memMb ? ['mem', mem, limit.memMb] : ['cpus', cpus, limit.cpus]
    return {
      cause: 'too-large',
      message: `The service can never fit: ${name} is ${size}, but ${place} is ${most}.`,
      advice: `Lower ${name}, or ask an administrator to raise ${key}.`,
    }
  }
  return undefined
}

/** Returns the result of `findOversize` as one text. */
export function describeOversize(...input: Parameters<typeof findOversize>): string | undefined {
  const oversize = findOversize(...input)
  return oversize && describeObstacle(oversize)
}

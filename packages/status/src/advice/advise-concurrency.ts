import type { AdviceInput, Change } from './advice-input.ts'
import { holdsAfter, renderCount, renderSeconds, type Step, sumOf } from './steps.ts'

/**
 * Advice begins if instances compute, or wait for a core, for at most this share of their busy time. It ends above the
 * second share.
 */
const CPU_SHARE_BEGINS = 0.25
const CPU_SHARE_ENDS = 0.35
/** Advice needs so much busy time and so many requests in crowded steps. It ends below half of either. */
const BUSY_SECS_MIN = 300
const REQUESTS_MIN = 200
/** A step is crowded if requests queued for this share of their busy time, apart from cold starts. */
const QUEUED_SHARE_MIN = 0.1
/** The suggested level is the highest one at which an instance would use at most `CORES_AIMED`. */
const LEVELS = [16, 8, 4]
const LEVEL_MIN = 2
const CORES_AIMED = 0.7
/** A share of CPU this close to `cpus` may be the effect of a CPU limit, rather than of waiting. */
const THROTTLED_PART = 0.15

/** Finds a service that takes one request at a time, needs more room, and mostly waits while it serves a request. */
export function adviseConcurrency({ effective }: AdviceInput, week: readonly Step[]): Change | undefined {
  // An instance that waits for its GPU is not idle.
  if (effective['concurrency-level'] !== 1 || (effective.gpus ?? 0) > 0) return undefined
  const instancesMin = Math.max(1, effective['min-instances'])
  const isQueued = (step: Step): boolean => queuedSecsOf(step) > step['busy-seconds'] * QUEUED_SHARE_MIN
  // A second instance may also be a replacement, so it counts only if a request had to wait.
  const isSpread = (step: Step): boolean =>
    step.instances > instancesMin + 1 || (step.instances > instancesMin && step.waiting > 0)
  const crowded = week.filter(
    step => step['measured-seconds'] > 0 && step['busy-seconds'] > 0 && (isQueued(step) || isSpread(step)),
  )
  if (!holdsAfter(crowded, judge)) return undefined
  const share = cpuShareOf(crowded)
  if (Math.abs(share - effective.cpus) <= effective.cpus * THROTTLED_PART) return undefined
  const level = LEVELS.find(one => one * share <= CORES_AIMED) ?? LEVEL_MIN
  const instances = Math.max(...crowded.map(step => step.instances))
  const queuedSecs = crowded.reduce((sum, step) => sum + queuedSecsOf(step), 0)
  const costs = [
    ...(instances > 1 ? [`up to ${instances} instances ran`] : []),
    ...(queuedSecs >= 1 ? [`requests queued for ${renderSeconds(queuedSecs)} in all`] : []),
  ]
  return {
    kind: 'raise-concurrency',
    summary: `Raise concurrency-level from 1 to ${level}.`,
    evidence:
      `Instances mostly wait: ${renderCount(sumOf(crowded, 'requests'))} requests kept them busy for ` +
      `${renderSeconds(sumOf(crowded, 'busy-seconds'))}, of which they computed for ${Math.max(1, Math.ceil(100 * share))} % at most. ` +
      `With one request at a time, ${costs.join(', and ')}.`,
    caution: 'The program must handle requests in parallel, and each instance may then need more memory.',
    key: 'concurrency-level',
    value: level,
  }
}

function judge(steps: readonly Step[]): boolean | undefined {
  const evidence = Math.min(sumOf(steps, 'busy-seconds') / BUSY_SECS_MIN, sumOf(steps, 'requests') / REQUESTS_MIN)
  const share = cpuShareOf(steps) + cpuWaitShareOf(steps)
  if (evidence < 0.5 || share > CPU_SHARE_ENDS) return false
  return evidence >= 1 && share <= CPU_SHARE_BEGINS ? true : undefined
}

/** The CPU time includes starts and background work, so the true share is lower. */
function cpuShareOf(steps: readonly Step[]): number {
  const cpuSecs = steps.reduce((sum, step) => sum + step.cpus * step['instance-seconds'], 0)
  return cpuSecs / sumOf(steps, 'busy-seconds')
}

/** On a full host, a program that only computes gets little CPU time. */
function cpuWaitShareOf(steps: readonly Step[]): number {
  return (sumOf(steps, 'cpu-wait-seconds') || 0) / sumOf(steps, 'busy-seconds')
}

/** More slots would not shorten the wait for a first instance. */
function queuedSecsOf(step: Step): number {
  return Math.max(0, step['waiting-seconds'] - step['cold-start-seconds'] * Math.max(1, step.waiting))
}

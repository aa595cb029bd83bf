import { countOf } from '@waiter/base'
import { limitOfCapacity } from './capacity-finding.ts'
import type { ServiceCondition } from './facts.ts'
import { describeHeldStarts, quote, sentences } from './trouble.ts'

/** Requests that share an instance, and have a longer median than this, may be waiting inside it. */
const SLOW_MS = 1_000

export interface CalmService extends ServiceCondition {
  /** True if instances are being stopped, or the last ones were stopped moments ago. */
  readonly isScalingDown: boolean
  /** Names the rule that keeps idle instances, if one does. */
  readonly hold?: string | undefined
}

/** Describes a service that runs without trouble. The sentence holds no duration, because it would go stale. */
export function describeCalm(service: CalmService): string {
  const { healthy, wanted, running, waiting, isScalingDown, hold, facts } = service
  const load = running + waiting
  const instances = countOf(healthy, 'instance')
  const lead = load > 0 ? `${instances} for ${countOf(load, 'request')}` : `${instances}, and no request is running`
  if (wanted > healthy) return sentences(`${lead}; scaling up to ${wanted}.`, describeHeldStarts(service))
  const remedy = isCrowded(service) && adviseOnCrowd(service)
  if (remedy)
    return sentences(
      `${lead}, and most take over a second. They may queue inside the application. If so, ${remedy}.`,
      hold,
    )
  const needed = Math.ceil(load / facts.settings['concurrency-level'])
  if (healthy <= needed || hold !== undefined) return sentences(`${lead}.`, hold)
  if (healthy <= facts.settings['min-instances'])
    return healthy > 1 ? `${lead}; ${quote(service, 'min-instances')} keeps them.` : `${lead}.`
  if (isScalingDown && (healthy > 1 || wanted === 0)) return `${lead}; scaling down.`
  // With `auto-tune`, one request may fill an instance, whatever `concurrency-level` says.
  const hasSpare = healthy > 1 && waiting === 0 && (facts.autoTune !== 'on' || healthy > load)
  return hasSpare ? `${lead}; spare ones stop if the load stays low.` : `${lead}.`
}

/** Slow requests may be intended, so a crowd is not a finding. */
function isCrowded({ healthy, running, recent, facts }: ServiceCondition): boolean {
  // The running requests include those of instances that are stopping.
  return facts.settings['concurrency-level'] > 1 && running > healthy && (recent?.medianMs ?? 0) > SLOW_MS
}

function adviseOnCrowd(service: ServiceCondition): string | false {
  const { autoTune, capacity, settings } = service.facts
  const mayGrow = service.healthy < settings['max-instances'] && settings['single-instance'] !== true
  const lower = mayGrow && limitOfCapacity(capacity) === undefined && `lower ${quote(service, 'concurrency-level')}`
  if (autoTune === 'on')
    return lower
      ? `wait for auto-tune to find that out, or ${lower}`
      : 'auto-tune will give each instance fewer at a time'
  if (autoTune === 'possible') return 'set auto-tune, so that Waiter finds how many to send'
  return lower && `${lower}, so that more instances start`
}

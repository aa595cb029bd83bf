import { countOf } from '@waiter/base'
import { limitOfCapacity } from './capacity-finding.ts'
import type { ServiceCondition } from './facts.ts'
import { describeHeldStarts, quote, sentences } from './trouble.ts'

/** From this many requests on each instance, with a median of this length, the requests may be waiting inside it. */
const CROWD_MIN = 4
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
  if (remedy) return `${lead}, and most take over a second. If requests slow each other down, ${remedy}.`
  const needed = Math.ceil(load / facts.settings['concurrency-level'])
  if (healthy <= needed || hold !== undefined) return sentences(`${lead}.`, hold)
  if (healthy <= facts.settings['min-instances'])
    return healthy > 1 ? `${lead}; ${quote(service, 'min-instances')} keeps them.` : `${lead}.`
  if (isScalingDown && (healthy > 1 || wanted === 0)) return `${lead}; scaling down.`
  return healthy > 1 ? `${lead}; spare ones stop if the load stays low.` : `${lead}.`
}

/** Slow requests may be intended, so a crowd is not a finding. */
function isCrowded({ healthy, running, recent }: ServiceCondition): boolean {
  return running >= CROWD_MIN * healthy && (recent?.medianMs ?? 0) > SLOW_MS
}

function adviseOnCrowd(service: ServiceCondition): string | false {
  const { autoTune, capacity, settings } = service.facts
  if (autoTune === 'on') return 'auto-tune will give each instance fewer at a time'
  if (autoTune === 'possible') return 'set auto-tune, so that Waiter finds how many to send'
  const mayGrow = service.healthy < settings['max-instances'] && settings['single-instance'] !== true
  if (!mayGrow || limitOfCapacity(capacity) !== undefined) return false
  return `lower ${quote(service, 'concurrency-level')}, so that more instances start`
}

/** A one-word status of a service. */
export type StatusLabel = 'Failing' | 'Inactive' | 'Starting' | 'Running'

export interface StatusFacts {
  readonly hasDeploymentError: boolean
  readonly requested: number
  readonly scheduled: number
  readonly healthy: number
}

/** Returns the first status label that applies, in the order of `StatusLabel` (rule S1). */
export function statusLabel(facts: StatusFacts): StatusLabel {
  if (facts.hasDeploymentError) return 'Failing'
  if (facts.requested === 0 && facts.scheduled === 0) return 'Inactive'
  return facts.healthy === 0 ? 'Starting' : 'Running'
}

import type { ServiceId } from '@waiter/base'
import type { Descriptor, SourceToken } from '@waiter/services'
import type { TokenStanding } from './token-standing.ts'

interface PlannedSuccession {
  readonly definition: Descriptor['definition']
  readonly sourceTokens: readonly SourceToken[]
  readonly predecessorId: ServiceId
  readonly share: number
  readonly withdrawIfBad: boolean
  readonly token: string
  readonly version: string
}

/** Returns the rollout with which the latest version starts, or undefined if it replaces no running version. */
export function planSuccession(
  { token, latest, predecessor, percent, withdrawsBadVersions }: TokenStanding,
  { definition, reference }: Descriptor,
): PlannedSuccession | undefined {
  const predecessorId = predecessor?.serviceId
  if (predecessorId === undefined) return undefined
  return {
    definition,
    sourceTokens: reference,
    predecessorId,
    share: percent / 100,
    withdrawIfBad: withdrawsBadVersions,
    token,
    version: latest.etag,
  }
}

import { type Clocks, MS_PER_SECOND, wallTimeOf } from '@waiter/base'
import { lastingSessionSecsOf, type Superseded } from '@waiter/scaling'
import type { ServiceDetails } from '@waiter/status'
import type { ManagedService } from '../services/managed-service.ts'
import { isEnded } from '../services/tracked-instance.ts'

/** Says what keeps clients on a superseded version, and for how long at most. */
export function describeRemains(
  service: ManagedService,
  superseded: Superseded,
  clocks: Clocks,
): ServiceDetails['remains'] {
  const { loads, definition, deletion, isWithdrawn, hasOnlyDeletedTokens } = service
  const endsAtMs = Math.round(wallTimeOf(deletion?.drainUntilMs ?? superseded.endsAtMs, clocks))
  const idleSecs = lastingSessionSecsOf({
    effective: definition.effective,
    superseded,
    isWithdrawn,
    hasOnlyDeletedTokens,
  })
  if (idleSecs === undefined) return { endsAtMs }
  const idleSinceMs = clocks.nowMs() - idleSecs * MS_PER_SECOND
  const instances = [...service.instances.values()].filter(
    record =>
      !isEnded(record) &&
      (loads.hasSessionRequests(record.instanceId) ||
        (loads.lastSessionMs(record.instanceId) ?? idleSinceMs) > idleSinceMs),
  ).length
  return instances === 0 ? { endsAtMs } : { endsAtMs, sessions: { instances, idleSecs } }
}

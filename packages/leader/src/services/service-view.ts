import { type Clocks, wallTimeOf } from '@waiter/base'
import type { ServiceView } from '@waiter/protocol'
import type { StandbyStatus } from '@waiter/status'
import type { ManagedService } from './managed-service.ts'
import { summarizeService } from './summarize-service.ts'
import { recordOf } from './tracked-instance.ts'

/** Builds the full view of a service, with wall-clock times. */
export function viewOf(service: ManagedService, clocks: Clocks): ServiceView {
  const { lastDecision, expireRequests, scaler } = service
  const removals = [...service.removals].map(([id, { sinceMs, drainUntilMs, ...removal }]) => [
    id,
    {
      ...removal,
      sinceMs: wallTimeOf(sinceMs, clocks),
      ...(drainUntilMs === undefined ? {} : { drainUntilMs: wallTimeOf(drainUntilMs, clocks) }),
    },
  ])
  return {
    definition: service.definition,
    summary: summarizeService(service),
    ...(service.references.others && { otherReferences: service.references.others }),
    ...(service.externalMetrics.size > 0 && { externalMetrics: [...service.externalMetrics.values()] }),
    instances: [...service.instances.values()]
      .map(recordOf)
      .map(record =>
        expireRequests.has(record.instanceId) ? { ...record, flags: [...record.flags, 'expired' as const] } : record,
      ),
    scaling: {
      ...(scaler.isChosen && {
        policy: scaler.policyName,
        scalesToZero: scaler.choice.scalesToZero,
      }),
      ...(lastDecision && {
        policy: scaler.policyName,
        target: lastDecision.target,
        scaleTo: lastDecision.to,
        amount: lastDecision.to - lastDecision.from,
        label: lastDecision.label,
        reason: lastDecision.reason,
        atMs: wallTimeOf(lastDecision.atMs, clocks),
        removals: Object.fromEntries(removals),
      }),
    },
  }
}

/** Describes what the service's instance on standby costs. Returns undefined until its platform has reported that. */
export function describeStandby({ standby, instances }: ManagedService): StandbyStatus | undefined {
  const report = standby && instances.get(standby.instanceId)?.reported.standby
  return (
    report && { sinceMs: standby.note.sinceMs, place: report.place, memMb: report.memMb, cpus: report.cpus ?? null }
  )
}

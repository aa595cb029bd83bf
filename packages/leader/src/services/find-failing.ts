import { type InstanceId, type Millis, NO_ENTRIES, withEntry } from '@waiter/base'
import type { SickInstances } from '@waiter/scaling'
import type { ServiceDefinition } from '@waiter/services'
import type { LoggedDecision } from './decision-log.ts'
import type { Accusation, ServiceLoads } from './service-loads.ts'
import type { TrackedInstance } from './tracked-instance.ts'

/** What these judgements read of a service. */
interface JudgedService {
  readonly definition: ServiceDefinition
  readonly loads: ServiceLoads
  readonly sick: SickInstances
  readonly requested: number
  readonly lastDecision: LoggedDecision | undefined
  reachable(): readonly TrackedInstance[]
}

interface Case {
  readonly service: JudgedService
  readonly record: TrackedInstance
  readonly failuresMin: number
  readonly nowMs: Millis
}

/** Returns the instances that expire for their failures without a comparison with siblings, each with the evidence. */
export function findFailing(
  service: JudgedService,
  failuresMin: number,
  nowMs: Millis,
): ReadonlyMap<InstanceId, string> {
  const accusations = service.loads.accusations(failuresMin)
  let failing: ReadonlyMap<InstanceId, string> = NO_ENTRIES
  for (const record of service.reachable()) {
    const accusation = accusations.get(record.instanceId)
    if (accusation === undefined && record.state !== 'unhealthy') continue
    const one = { service, record, failuresMin, nowMs }
    const evidence = judgeClosedPort(one) ?? (accusation && judgeAccusation(accusation, one))
    if (evidence !== undefined) failing = withEntry(failing, record.instanceId, evidence)
  }
  return failing
}

/** Returns true if an instance that only serves its sessions takes no connections. Other failures may be a session's own. */
export function isClosed(one: Case): boolean {
  const accusation = one.service.loads.accusations(one.failuresMin).get(one.record.instanceId)
  if (judgeClosedPort(one) !== undefined) return true
  return accusation !== undefined && accusation !== 'failing' && judgeAccusation(accusation, one) !== undefined
}

/** Routers no longer report an instance that has failed a check, so its earlier faults count. */
function judgeClosedPort({ service, record, failuresMin }: Case): string | undefined {
  const isRefused = record.state === 'unhealthy' && record.reported.findings?.check?.problem === 'refused'
  return isRefused && service.sick.countFaults(record.instanceId) >= failuresMin
    ? 'it refuses the connections of requests and of the health check'
    : undefined
}

function judgeAccusation(accusation: Accusation, { service, record, failuresMin, nowMs }: Case): string | undefined {
  const { loads, sick, definition } = service
  const { instanceId } = record
  switch (accusation) {
    case 'unreachable':
      // The health check connects to the same port, so it tells a closed port from a router's broken network.
      if (definition.effective['health-check-port-index'] === 0) return undefined
      break
    case 'failing':
      if ((service.lastDecision?.target ?? service.requested) > 1 || sick.isWarmingUp(record, nowMs)) return undefined
  }
  return sick.judgeFaults(instanceId, {
    failuresMin,
    inUse: loads.inUseByInstance(),
    hangs: loads.hangs(),
    slowestSuccessMs: loads.slowestSuccessMs,
    nowMs,
  })
}

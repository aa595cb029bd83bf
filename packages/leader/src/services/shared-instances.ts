import type { InstanceId, Millis } from '@waiter/base'
import { slotsOfInstance } from '@waiter/scaling'
import type { LedgerInstance } from '@waiter/slots'
import { findFreeSockets } from './free-sockets.ts'
import { findFullInstances } from './full-instances.ts'
import type { Expired } from './instance-expiry.ts'
import { ledgerInstanceOf } from './ledger-instance-of.ts'
import type { ManagedService } from './managed-service.ts'
import { slotsEachOf } from './slow-start-of.ts'
import type { TrackedInstance } from './tracked-instance.ts'

/** What else a ledger's instances were derived from. Each change of an instance gives a service a new `Expired`. */
const sharedFrom = new WeakMap<Expired, string>()

/** Tells one service's slot ledger which instances may get requests, and with how many slots, if that has changed. */
export function shareInstances(service: ManagedService, expired: Expired, nowMs: Millis): void {
  const { definition, loads, sick, lost, ledger } = service
  const slotsEach = slotsEachOf(service, nowMs)
  const slotsInAll = service.limitingLearner?.slots ?? Number.POSITIVE_INFINITY
  const sockets = findFreeSockets(service)
  const full = findFullInstances(service, expired.ids, sockets)
  const level = definition.effective['concurrency-level']
  const key = `${full.join()} ${sick.key} ${level} ${slotsInAll} ${slotsEach} ${[...sockets].join()}`
  if (sharedFrom.get(expired) === key && lost.isEmpty) return
  sharedFrom.set(expired, key)
  const shared = lost.choose(listServing(service), slotsEach, loads, nowMs, definition.effective.affinity !== undefined)
  const rowOf = (record: TrackedInstance, index: number): LedgerInstance => {
    const { instanceId, hostContact } = record.reported
    const treatment = sick.treatmentOf(instanceId)
    const slots = slotsOfInstance(slotsInAll, index, shared.length, slotsEach) + (sockets.get(instanceId) ?? 0)
    return ledgerInstanceOf(record, {
      slots: Math.min(slots, level),
      level,
      // Mark instances on lost hosts as expired too, because routers choose an expired instance last.
      expired: expired.ids.has(instanceId) || hostContact !== undefined || treatment === 'last-choice',
      isTested: treatment === 'test',
      isFresh: service.isFresh(instanceId),
      isSessionsOnly: service.removals.has(instanceId) || full.includes(instanceId) || treatment === 'rest',
      known: ledger.find(instanceId),
    })
  }
  ledger.setInstances(shared.map(rowOf))
}

/** Lists the healthy instances that stay, or that still serve their sessions. */
function listServing(service: ManagedService): TrackedInstance[] {
  if (service.deletion !== undefined) return []
  const withSessions = service.lingering
    .filter(({ removal }) => removal.stay === 'sessions')
    .map(({ record }) => record)
  // A resting instance keeps its sessions. Without sessions it is withdrawn, which routers of all releases understand.
  const hasSessions = service.definition.effective.affinity !== undefined
  const isWithdrawn = (instanceId: InstanceId) => !hasSessions && service.sick.treatmentOf(instanceId) === 'rest'
  return [...service.staying(), ...withSessions].filter(
    ({ state, instanceId }) => state === 'healthy' && !isWithdrawn(instanceId),
  )
}

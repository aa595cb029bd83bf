import { WaiterError } from '@waiter/base'
import type { ReleaseStatus, SlotGrant, SlotNeed, SlotReturn } from '@waiter/slots'
import type * as proto from '../../../protocol/src/generated/waiter/v1/router.ts'

/** The release statuses that are valid in a message from another router. */

const STATUSES: ReadonlySet<string> = new Set<ReleaseStatus>([
  'success',
  'client-error',
  'generic-error',
  'instance-error',
  'instance-busy',
  'connect-failed',
  'unused',
])

export function fromNeed(need: SlotNeed): proto.SlotNeed {
  return {
    ...need,
    pinnedTo: need.pinnedTo ?? '',
    waiting: need.waiting.map(waiter => ({ ...waiter, standing: waiter.standing, leftMs: fromLeft(waiter.leftMs) })),
  }
}

/**
 * Decodes a request for slots. An invalid waiting time of a queued request becomes 0, so that a broken clock cannot let
 * a request jump the queue.
 */
export function toNeed(message: proto.SlotNeed): SlotNeed {
  return {
    ...message,
    pinnedTo: message.pinnedTo || undefined,
    waiting: message.waiting.map(({ ageMs, priority, flow, leftMs, standing }) => ({
      ageMs: toAge(ageMs),
      priority,
      flow,
      leftMs: leftMs > 0 ? leftMs : Number.POSITIVE_INFINITY,
      ...(standing && { standing: { ...standing, turnAgeMs: toAge(standing.turnAgeMs) } }),
    })),
  }
}

function toAge(ageMs: number): number {
  return Number.isFinite(ageMs) ? Math.max(0, ageMs) : 0
}

/**
 * Encodes the time left until a request's deadline. 0 means no deadline, which routers without deadline support also
 * send.
 */
function fromLeft(leftMs: number): number {
  const LEFT_MS_MIN = 0.001
  return leftMs === Number.POSITIVE_INFINITY ? 0 : Math.max(LEFT_MS_MIN, leftMs)
}

/** Encodes a slot that is returned to its lender. A latency of 0 means unknown, which older routers also send. */
export function fromReturn(slot: SlotReturn): proto.SlotReturn {
  return { ...slot, latencyMs: Math.max(0, slot.latencyMs) }
}

/** Decodes a returned slot. @throws WaiterError WTR_PROTOCOL if this release does not know its status */
export function toReturn({ grantId, status, latencyMs }: proto.SlotReturn): SlotReturn {
  if (!STATUSES.has(status)) throw new WaiterError(`a slot came back as "${status}"`, { code: 'WTR_PROTOCOL' })
  return { grantId, status: status as ReleaseStatus, latencyMs: latencyMs > 0 ? latencyMs : -1 }
}

export function fromGrant({ grantId, serviceId, instance, keepAgeMs, isPinned = false }: SlotGrant): proto.SlotGrant {
  const { instanceId, host, port, startedAtMs, expired, extraPorts, logDirectory } = instance
  return {
    grantId,
    serviceId,
    instanceId,
    host,
    port,
    startedAtMs: Math.round(startedAtMs),
    expired: expired === true,
    keepAgeMs,
    isPinned,
    extraPorts: [...extraPorts],
    logDirectory: logDirectory ?? '',
  }
}

export function toGrant({ grantId, serviceId, keepAgeMs, isPinned, ...instance }: proto.SlotGrant): SlotGrant {
  const logDirectory = instance.logDirectory === '' ? null : instance.logDirectory
  return { grantId, serviceId, keepAgeMs, isPinned, instance: { ...instance, logDirectory } }
}

import type { Millis } from '@waiter/base'
import { decideQueueOrder, IN_ORDER } from '@waiter/scaling'
import type { NewestFirstCause } from '@waiter/status'
import type { ManagedService } from './managed-service.ts'
import type { LoadFigures } from './router-load.ts'

/** What has happened to a service's requests since the last look. */
export interface QueueNews {
  readonly left: number
  readonly dropped: number
  readonly answers: number
}

/** Overtaking ends if no scaling decision renews it for this long, as during a slow call of the scheduler. */
const OVERTAKING_MS_MAX = 5_000
/** Overtaking comes in spells, so it is explained for this long after each. */
const EXPLAINED_MS = 30_000

export const NO_NEWS: QueueNews = { left: 0, dropped: 0, answers: 0 }

/** Returns what a report adds to the router's last one. Totals that an earlier leader may have got are no news. */
export function readQueueNews(before: LoadFigures | undefined, { work, isFirst }: LoadFigures): QueueNews {
  const known = isFirst === true ? NO_NEWS : before?.work
  if (work === undefined || known === undefined) return NO_NEWS
  const added = (key: keyof QueueNews): number => Math.max(0, work[key] - known[key])
  return { left: added('left'), dropped: added('dropped'), answers: added('answers') }
}

/** Decides the order of the service's queue. Returns true if it has changed, so that routers must be told. */
export function updateQueueOrder(service: ManagedService, news: QueueNews, nowMs: Millis): boolean {
  const { queueOrder, overtaking, loads, learner, isNewestFirst: wasNewestFirst } = service
  const may = mayServeNewestFirst(service)
  service.queueOrder = may
    ? decideQueueOrder(queueOrder, { ...news, waiting: loads.waiting, isLosing: learner?.isLosingClients, nowMs })
    : IN_ORDER
  if (!may || nowMs - (overtaking?.atMs ?? nowMs) > OVERTAKING_MS_MAX) service.overtaking = undefined
  service.isNewestFirst = service.queueOrder.isNewestFirst || service.overtaking?.isOn === true
  return service.isNewestFirst !== wasNewestFirst
}

/** Returns why the service's requests are not served in their order of arrival, if they are not. */
export function findNewestFirstCause({ queueOrder, overtaking }: ManagedService): NewestFirstCause | undefined {
  if (queueOrder.isNewestFirst) return 'clients-leave'
  return overtaking?.onAtMs !== undefined && overtaking.atMs - overtaking.onAtMs < EXPLAINED_MS
    ? 'queue-grows'
    : undefined
}

function mayServeNewestFirst({ definition: { effective }, scaler }: ManagedService): boolean {
  // The first requests of a session that a header names wait in the common queue, and must stay in order.
  const hasNamedSessions = effective.affinity !== undefined && effective.affinity !== 'cookie'
  return effective['auto-tune'] === true && scaler.policyName === 'adaptive' && !hasNamedSessions
}

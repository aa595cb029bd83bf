import type { Millis } from '@waiter/base'
import { computeTokenMetadata, type PreviousToken, STREAM_CLOSE_SECS } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import type { LeaderState } from '../state/leader-state.ts'

/** Streams get at least this long to close before their instance is stopped. */
const CLOSING_MS = 3_000

/** The time limits for an instance whose successor waits for it to end. */
export interface DrainLimits {
  /** Streams are closed after this time. */
  readonly streamsMs: number
  /** The instance is stopped after this time, even if requests still run. */
  readonly requestsMs: number
  /** The part of `requestsMs` that exceeds the shortest possible drain. */
  readonly spareMs: number
}

/**
 * Running requests get half of the token's queue time-out, which leaves the other half for the next start.
 *
 * @param waitedMs how much of that half has passed before the drain
 */
export function drainLimitsOf(
  { options, settings }: LeaderState,
  token: PreviousToken | undefined,
  waitedMs = 0,
): DrainLimits {
  const metadata = computeTokenMetadata(token ?? {}, options.services)
  const streamsMs = (metadata['stream-close-secs'] ?? STREAM_CLOSE_SECS) * 1_000
  const allowedMs = Math.min(metadata['queue-timeout-ms'] / 2, settings.drainTimeoutMs) - waitedMs
  const spareMs = Math.max(0, allowedMs - streamsMs - CLOSING_MS)
  return { streamsMs, requestsMs: streamsMs + CLOSING_MS + spareMs, spareMs }
}

/** Begins to delete a service so that another version can start. New requests cannot cancel this deletion. */
export function stopVersion(state: LeaderState, service: ManagedService, limits: DrainLimits): void {
  const { deletion } = service
  if (deletion !== undefined && (deletion.isStarted || !deletion.isRevocable)) return
  const nowMs = state.clock.nowMs()
  state.log.info({ serviceId: service.id }, 'stopping a version so that another one can start')
  service.beginDeletion({
    reason: 'It had to make way for another version or a task (single-instance).',
    closeStreamsAtMs: nowMs + limits.streamsMs,
    drainUntilMs: nowMs + limits.requestsMs,
    isRevocable: false,
  })
  state.touch(service)
}

/**
 * Stops all instances of a `single-instance` service except the newest, at once. There are several only if an
 * administrator has released the lock, and the host then returns with its instance.
 */
export function stopSurplus(state: LeaderState, service: ManagedService): void {
  const reachable = service.reachable()
  if (reachable.length < 2) return
  const sinceMs = state.clock.nowMs()
  for (const { instanceId } of reachable.toSorted((a, b) => b.startedAtMs - a.startedAtMs).slice(1)) {
    state.log.warn(
      { serviceId: service.id, instanceId },
      'found a second instance of a single-instance token; stopping it',
    )
    const reason = 'Only one instance may run'
    service.beginRemoval(instanceId, { reason, sinceMs, drainUntilMs: sinceMs, isStopping: false, isFinal: true })
  }
}

/** Applies the limits to the instances of a service that are being removed. @returns when to apply them again */
export function limitDrains(state: LeaderState, service: ManagedService, limits: DrainLimits, nowMs: Millis): Millis {
  let nextMs = Number.POSITIVE_INFINITY
  const closeAt = (leaving: { isClosing?: boolean }, atMs: Millis): void => {
    if (leaving.isClosing) return
    if (nowMs < atMs) nextMs = Math.min(nextMs, atMs)
    else state.sayGoodbye(service, leaving)
  }
  for (const removal of service.removals.values()) {
    removal.drainUntilMs ??= removal.sinceMs + limits.requestsMs
    closeAt(removal, removal.sinceMs + limits.streamsMs)
  }
  if (service.deletion?.closeStreamsAtMs !== undefined) closeAt(service.deletion, service.deletion.closeStreamsAtMs)
  return nextMs
}

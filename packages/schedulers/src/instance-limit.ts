import type { ServiceRecord } from './scheduler.ts'

/**
 * Returns how many of the requested instances may be running or starting now. Instances that are still stopping count
 * towards `max-instances`, so the other requested instances must wait until those have ended.
 *
 * A requested count above `max-instances` raises the limit, because leaders of earlier releases request a replacement
 * beyond the limit, and stop the old instance only when the replacement is healthy.
 */
export function countAllowed({
  definition,
  requested,
  stopping = 0,
}: Pick<ServiceRecord, 'definition' | 'requested' | 'stopping'>): number {
  const limit = Math.max(requested, definition.effective['max-instances'])
  return Math.max(0, Math.min(requested, limit - stopping))
}

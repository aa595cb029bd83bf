import { BUSY_SECS_DEFAULT, SESSION_IDLE_SECS_DEFAULT } from '../keys/checks/stay-checks.ts'
import type { ServiceDescription } from '../model/description.ts'

/** The path that tells whether an instance is busy, and the longest time for which a busy instance stays. */
export interface BusyCheck {
  readonly path: string
  readonly maxSecs: number
}

export function busyCheckOf({ 'busy-check': check }: ServiceDescription): BusyCheck | undefined {
  if (check === undefined) return undefined
  if (typeof check === 'string') return { path: check, maxSecs: BUSY_SECS_DEFAULT }
  return { path: check.path, maxSecs: check['max-secs'] ?? BUSY_SECS_DEFAULT }
}

/** Returns for how long an idle session keeps its instance, or undefined if the service has no sessions. */
export function sessionIdleSecsOf(description: ServiceDescription): number | undefined {
  if (description.affinity === undefined) return undefined
  return description['session-idle-secs'] ?? SESSION_IDLE_SECS_DEFAULT
}

import type { Millis } from '@waiter/base'
import type { Claim } from '../share-capacity.ts'
import { TURN_TIMES } from './service-activity.ts'

/** The limit on services whose room one called service may use. It bounds how far calls can exceed a limit. */
export const CALLERS_MAX = 16

/** A service's claim on capacity that is shared in time. `held` excludes instances that are being removed. */
export interface TurnClaim extends Claim {
  /** The instances that use capacity, including those that are draining or stopping. */
  readonly running: number
  /** How many instances the present requests fill. */
  readonly working: number
  /** Since when the service has needed an instance and had none. Undefined if it is not waiting. */
  readonly waitingSinceMs: Millis | undefined
  /** When the service began to wait for its present turn. */
  readonly askedAtMs: Millis
  /** When a request was last seen. */
  readonly usedAtMs: Millis
  /** The version that this service is to replace. Set only while no request waits for the service itself. */
  readonly replaces: TurnClaim | undefined
  /** The services whose instances have sent requests that this service has not answered yet. */
  readonly callers: readonly TurnClaim[]
  /** True if a router has recently confirmed the `callers`. */
  readonly isCallRecent: boolean
}

export function isWaiting(claim: TurnClaim): boolean {
  return claim.waitingSinceMs !== undefined && claim.wanted > 0
}

export function isOverdue(claim: TurnClaim, nowMs: Millis): boolean {
  return isWaiting(claim) && nowMs >= claim.waitingSinceMs! + TURN_TIMES.overdueMs
}

/** Returns the services that call any of the `callees`, directly or through other services, nearest first. */
export function findCallers(callees: readonly TurnClaim[]): ReadonlySet<TurnClaim> {
  const found = new Set<TurnClaim>()
  const add = ({ callers }: TurnClaim): void => {
    for (const caller of callers) if (found.size < CALLERS_MAX && caller.running > 0) found.add(caller)
  }
  for (const callee of callees) add(callee)
  // Iterating over a set also visits the members that are added meanwhile.
  for (const caller of found) add(caller)
  return found
}

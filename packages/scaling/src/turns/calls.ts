/**
 * Prevents deadlocks between services that call each other (rules T7 to T10). A caller cannot stop before its callee has
 * answered, so a callee that waited for the caller's room would wait for ever.
 */
import type { Millis } from '@waiter/base'
import type { CapacityConfig } from '../share-capacity.ts'
import { CapacityUsage } from './capacity-usage.ts'
import { findCallers, isOverdue, isWaiting, type TurnClaim } from './turn-claim.ts'

/** Returns true if the service and one instance of each caller exceed a limit, even if nothing else runs. */
export function isTooLargeForCallers(callee: TurnClaim, config: CapacityConfig): boolean {
  const usage = new CapacityUsage(config)
  for (const caller of findCallers([callee])) if (caller !== callee) usage.set(caller, 1)
  return !usage.fits(callee)
}

/** Returns true if a caller has to give up an instance, which it cannot do before the service has answered. */
export function hasDrainingCaller(callee: TurnClaim, shares: CapacityUsage): boolean {
  return [...findCallers([callee])].some(caller => caller.working > 0 && shares.countOf(caller) < caller.running)
}

/** Raises the shares of callers and callees that depend on each other (T8, T10). The shares may then exceed a limit. */
export function keepCallsRunning(
  claims: readonly TurnClaim[],
  shares: CapacityUsage,
  config: CapacityConfig,
  nowMs: Millis,
): void {
  const keep = (claim: TurnClaim): void => shares.set(claim, Math.max(Math.min(1, claim.wanted), shares.countOf(claim)))
  const callees = claims.filter(({ callers, isIdle }) => callers.length > 0 && !isIdle)
  const isAnyWaiting = claims.some(isWaiting)
  const isNeeded = (callee: TurnClaim): boolean => callee.working > 0 || !isAnyWaiting
  if (!claims.some(claim => claim.replaces === undefined && isOverdue(claim, nowMs)))
    for (const callee of callees) {
      const hasRoom = callee.held > 0 || shares.countOf(callee) > 0
      if (!hasRoom || !callee.isCallRecent || !isNeeded(callee) || !isTooLargeForCallers(callee, config)) continue
      keep(callee)
      for (const caller of findCallers([callee])) keep(caller)
    }
  const awaited = callees.filter(callee => isNeeded(callee) && hasDrainingCaller(callee, shares))
  for (const callee of awaited) keep(callee)
}

/**
 * Returns the called services that start one instance although a limit is reached (T7, T9).
 *
 * @param claims ordered by how long they have waited
 */
export function findBorrowers(
  claims: readonly TurnClaim[],
  shares: CapacityUsage,
  config: CapacityConfig,
): ReadonlySet<TurnClaim> {
  const unstarted = claims.filter(claim => claim.callers.length > 0 && claim.running === 0 && isWaiting(claim))
  const borrowers = new Set<TurnClaim>()
  if (unstarted.length === 0) return borrowers
  const blocked = findCallers(unstarted)
  const present = new CapacityUsage(config)
  /** The usage once every surplus instance that is able to finish its requests has stopped. */
  const drained = new CapacityUsage(config)
  for (const claim of claims) {
    present.set(claim, claim.running)
    drained.set(claim, blocked.has(claim) ? claim.running : Math.min(claim.running, shares.countOf(claim)))
  }
  const stuck = new Set(unstarted.filter(callee => !drained.fits(callee)))
  const borrow = (callee: TurnClaim, lenders: ReadonlySet<TurnClaim>): void => {
    if (shares.countOf(callee) === 0 || !present.fitsWithout(callee, lenders)) return
    present.set(callee, 1)
    stuck.delete(callee)
    borrowers.add(callee)
  }
  for (const callee of stuck) borrow(callee, findCallers([callee]))
  // Two callers can each hold room that the other's callee needs. One callee then uses the room of both.
  if (borrowers.size > 0) return borrowers
  for (const callee of stuck) if (borrowers.size === 0) borrow(callee, findCallers([...stuck]))
  return borrowers
}

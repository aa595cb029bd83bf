import type { SuppliedRule } from '@waiter/scaling'
import type { ManagedService } from './managed-service.ts'

/** The most instances that a gate allows, and the reason that users are given. */
export interface StartLimit {
  readonly atMost: number
  readonly reason: string
}

/**
 * A part of the leader that may hold a start back. `ServiceLifecycle` lists the gates. In the methods, `from` is the
 * present number of instances, and `to` is the number that the policy and all weaker rules give.
 */
export interface StartGate {
  /** The entry of the scaling rules that gives this gate its precedence. */
  readonly rule: SuppliedRule
  /** Begins what must happen before a start, or withdraws the request if `to <= from`. Called once in each decision. */
  prepare(service: ManagedService, from: number, to: number): void
  /** Returns a limit below `to` if the prepared start is held back. It changes nothing. */
  findLimit(service: ManagedService, from: number, to: number): StartLimit | undefined
  /** Returns true if the service may have only one instance, even while that is being replaced. */
  allowsOne?(service: ManagedService): boolean
}

/**
 * Decides how many requests each router may send to each instance.
 *
 * In the leader, a `SlotLedger` per service leases the slots of every instance (its `concurrency-level`) to routers in
 * proportion to their load. It never leases a slot twice, even while messages are in flight. In every router, a
 * `ReservationMachine` per service uses that lease: it grants slots to requests, queues those that must wait, and
 * ejects failing instances.
 *
 * Time and randomness are parameters. The caller reports events in order, keeps one timer per machine (`wakeAtMs`), and
 * calls `release` once per grant. Both classes are synchronous, and throw only if the caller breaks this contract.
 *
 * Between routers, a `SlotLender` lends slots and a `SlotBorrower` borrows them for waiting requests. So all routers
 * together behave like one queue.
 *
 * The leader uses `ledger/`. Routers use `reservation/` with its `queue/` and `balancing/`, and `borrowing/`.
 * With `sessions/`, both agree on which instance has which session.
 *
 * This package neither chooses the number of instances (see `@waiter/scaling`) nor transports messages.
 *
 * Rules are numbered in SPEC.md.
 */

export {
  type BorrowedUse,
  type FindService,
  LENDERS_MAX,
  queueKeyOf,
  type SharedService,
  type SlotGrant,
  type SlotNeed,
  type SlotReturn,
} from './borrowing/borrow-types.ts'
export { BorrowedSlot } from './borrowing/borrowed-slot.ts'
export { chooseLenders } from './borrowing/choose-lenders.ts'
export { type BorrowerNews, SlotBorrower } from './borrowing/slot-borrower.ts'
export { SlotLender } from './borrowing/slot-lender.ts'
export { chooseHomes, EVERYBODY_MAX, type HashedRouter, HOMES } from './ledger/choose-homes.ts'
export { dealPermits } from './ledger/deal-permits.ts'
export { ExpectedRouters } from './ledger/expected-routers.ts'
export { LARGE_CROWD, SMALL_LACK_TURNS } from './ledger/is-move-due.ts'
export type { LedgerInstance } from './ledger/ledger-types.ts'
export type { Shares } from './ledger/shares.ts'
export { SlotLedger } from './ledger/slot-ledger.ts'
export { QueuedRequest, type QueueFailure, type ServiceFailure } from './queue/queued-request.ts'
export type { GateLimit, RequestWindow, RouteLimit } from './queue/route-gate.ts'
export { ClientShare, RouteShare, Sender } from './queue/shares.ts'
export { flowOf, hashText, preferenceOf } from './rendezvous.ts'
export type { EjectionReport } from './reservation/advice.ts'
export {
  ASYNC_SLOT_MS_MAX,
  type AsyncCall,
  AsyncMonitor,
  type AsyncVerdict,
  endsAsyncRequest,
  type LocationKind,
  type StatusCheck,
} from './reservation/async-monitor.ts'
export type { BorrowedInstance } from './reservation/borrowed-instance.ts'
export { ReservationMachine, type Suspicion } from './reservation/reservation-machine.ts'
export { SessionKeeper } from './sessions/session-keeper.ts'
export { SESSION_QUESTIONS_MAX, SessionReplica } from './sessions/session-replica.ts'
export { type HeldSessions, SessionTable } from './sessions/session-table.ts'
export {
  SESSIONS_MAX,
  SESSIONS_TOTAL_MAX,
  type SessionPlace,
  type SessionQuestion,
  type SessionUpdate,
} from './sessions/session-types.ts'
export {
  type AssignedInstance,
  DEFAULT_EJECTION,
  type EjectionConfig,
  type ReleaseStatus,
  type Slot,
} from './slot.ts'

import type { AssignedInstance } from '../slot.ts'

/** The description of an instance that a lender sends to a borrower. */
export interface BorrowedInstance
  extends Pick<AssignedInstance, 'instanceId' | 'host' | 'port' | 'startedAtMs' | 'expired'> {
  readonly extraPorts: readonly number[]
  readonly logDirectory: string | null
}

import type { InstanceId, Millis } from '@waiter/base'

/** The description of an instance that a lender sends to a borrower. */
export interface BorrowedInstance {
  readonly instanceId: InstanceId
  readonly host: string
  readonly port: number
  readonly startedAtMs: Millis
  readonly expired?: boolean
  readonly extraPorts: readonly number[]
  readonly logDirectory: string | null
}

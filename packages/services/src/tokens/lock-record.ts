import type { ServiceId } from '@waiter/base'

/** The stored lock of a `single-instance` token. The leader writes the holder before it starts an instance. */
export interface LockRecord {
  /** The service that may have an instance, or null if none has. */
  readonly holder: ServiceId | null
  /** The unreachable hosts that may run an instance. No instance starts while there are any. */
  readonly 'awaited-hosts': readonly string[]
  /** The unreachable hosts that run no instance, according to an administrator. */
  readonly 'released-hosts': readonly string[]
}

/** Returns the record after an administrator has confirmed that the awaited hosts run no instance. */
export function releaseLock(record: LockRecord): LockRecord {
  return { ...record, 'awaited-hosts': [], 'released-hosts': [...record['released-hosts'], ...record['awaited-hosts']] }
}

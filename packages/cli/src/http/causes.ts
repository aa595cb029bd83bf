// Reads the cause of a failure from Waiter's answer. Only this file may match Waiter's sentences, and only for releases
// that send no typed cause. Their wording is fixed, so do not update these patterns when a message changes.
import type { WaiterError } from '@waiter/base'
import type { StatusRow } from '@waiter/status'

const EXIT_NOT_FOUND = 127

/** Returns true if the shell of a failed build has not found a program. Releases up to 0.4.0 send no exit code. */
export function lacksProgram({ details, message }: WaiterError): boolean {
  const exitCode = details['exit-code']
  return exitCode === undefined ? /exited with code 127\b/.test(message) : exitCode === EXIT_NOT_FOUND
}

/** Returns true if a token cannot run without a `cmd`. Releases up to 0.4.0 do not list the missing parameters. */
export function lacksCommand(row: Pick<StatusRow, 'cause' | 'reason' | 'missing-parameters'>): boolean {
  if (row.cause !== 'invalid-token') return false
  return row['missing-parameters']?.includes('cmd') ?? /\bcmd must be/.test(row.reason)
}

// Releases up to 0.3.0 stored the message of an ended instance without its cause. The patterns match what those releases
// wrote, so they never change.
import type { EndCause } from '@waiter/services'

const EXITED = /^Exited with code \d+$/
const KILLED = /^Killed by signal (SIG[A-Z0-9]{2,9})(?:$|\.)/
const FAILED_CHECKS = /^Failed \d+ health check/

/** Adds the cause to the record of an instance that ended under one of those releases. */
export function withEndCause<Instance extends { readonly message: string | null; readonly endCause?: EndCause }>(
  record: Instance,
): Instance {
  const endCause = record.endCause === undefined && record.message ? recognizeEnd(record.message) : undefined
  return endCause === undefined ? record : { ...record, endCause }
}

function recognizeEnd(message: string): EndCause | undefined {
  if (EXITED.test(message)) return { kind: 'exit' }
  if (FAILED_CHECKS.test(message)) return { kind: 'health-checks' }
  const signal = KILLED.exec(message)?.[1]
  return signal === undefined ? undefined : { kind: 'signal', signal }
}

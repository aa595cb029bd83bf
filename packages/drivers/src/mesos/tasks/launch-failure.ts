import type { StartError } from '@waiter/schedulers'
import type { TaskStatus } from '../api/messages.ts'
import { findFetchError } from './fetch-release.ts'

/** The reasons with which an agent gives up a launch only because it has restarted, drains, or never got the task. */
const PASSING_REASON = /^REASON_(?:AGENT_|RECONCILIATION)/

/**
 * Whether an agent has dropped a task because it could not prepare it, for example because the task's user has no
 * account. The master reports the same states if only an offer or a call was lost.
 */
export function isRefusedByAgent({ source, reason = '' }: Pick<TaskStatus, 'source' | 'reason'>): boolean {
  return source === 'SOURCE_AGENT' && !PASSING_REASON.test(reason)
}

/** Creates the deployment error for a task that never ran. `message` describes its end. */
export function describeLaunchFailure({ reason }: Pick<TaskStatus, 'reason'>, message: string): StartError {
  return findFetchError(message) ?? { code: 'launch-failed', message, advice: adviceOn(reason, message) }
}

function adviceOn(reason: string | undefined, message: string): string {
  if (message.includes('No such user'))
    return 'Set run-as-user to an account that the agents have, or ask an administrator to create it or to set mesos.user.'
  if (reason === 'REASON_EXECUTOR_REGISTRATION_TIMEOUT')
    return 'If an image or a release needs longer to download, ask an administrator to raise --executor_registration_timeout on the agents.'
  return 'Check the image and the run-as-user of the service.'
}

// Decides what becomes of a task if Kubernetes refuses to create its pod, Secret or claim.
import { WaiterError } from '@waiter/base'
import { isSingleInstance, type TaskOrder } from '@waiter/services'
import { ApiError } from '../api/api-error.ts'
import { describeFailedCreate } from '../state/trouble.ts'
import { describeTrouble, POD_START_MS_MAX } from './judge-task-pod.ts'

/** A quota is full, or Kubernetes has yet to set up a new quota or namespace. */
const PASSING = /(?:exceeded quota|status unknown for quota): .*|serviceaccount "default" not found/s
const SITE_DOWN_MS_MAX = 60_000
/** This is less than the day after which a leader no longer starts a stored step. */
const STEP_MS_MAX = 12 * 3_600_000

export interface Refusal {
  readonly why: string
  /** Whether the same task may be admitted later. */
  readonly canPass: boolean
}

/** @throws the error, unless it is a refusal */
export function readRefusal(error: unknown): Refusal {
  if (!(error instanceof WaiterError) || error.retryable) throw error
  const passing = PASSING.exec(error.message)?.[0]
  const why =
    error instanceof ApiError ? describeTrouble(describeFailedCreate(passing ?? error.message)) : error.message
  return { why, canPass: passing !== undefined }
}

/** Returns how long a task waits for a refusal to pass. The wait is short if the token's instance is stopped meanwhile. */
export function limitRefusalMs({ client, isExclusive, definition }: TaskOrder): number {
  if (client !== undefined) return isExclusive ? SITE_DOWN_MS_MAX : POD_START_MS_MAX
  return isSingleInstance(definition.core) ? SITE_DOWN_MS_MAX : STEP_MS_MAX
}

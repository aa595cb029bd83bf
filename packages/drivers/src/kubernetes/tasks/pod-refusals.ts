// Decides what becomes of a task if Kubernetes refuses to create its pod, Secret or claim.
import { WaiterError } from '@waiter/base'
import { isSingleInstance, parseQuantity, type TaskOrder } from '@waiter/services'
import { ApiError } from '../api/api-error.ts'
import { describeFailedCreate } from '../state/trouble.ts'
import { describeTrouble, POD_START_MS_MAX } from './judge-task-pod.ts'

/** A quota is full, or Kubernetes has yet to set up a new quota or namespace. */
const PASSING = /(?:exceeded quota|status unknown for quota): .*|serviceaccount "default" not found/s
const SITE_DOWN_MS_MAX = 60_000

export interface Refusal {
  readonly why: string
  /** Whether the same task may be admitted later. */
  readonly canPass: boolean
}

/**
 * @param isOverdue whether the task has waited as long as it may, which makes every error final
 * @throws the error, if the caller should retry it
 */
export function readRefusal(error: Error, isOverdue: boolean): Refusal {
  if (!isOverdue && (!(error instanceof WaiterError) || error.retryable)) throw error
  const passing = PASSING.exec(error.message)?.[0]
  const why =
    error instanceof ApiError ? describeTrouble(describeFailedCreate(passing ?? error.message)) : error.message
  return { why, canPass: !isOverdue && passing !== undefined && !exceedsWholeQuota(passing) }
}

/** Whether the request would be refused even if nothing else used the quota. */
function exceedsWholeQuota(message: string): boolean {
  const limits = readAmounts(/limited: (\S+)/.exec(message)?.[1])
  const requests = readAmounts(/requested: (\S+)/.exec(message)?.[1])
  return [...requests].some(([name, amount = 0]) => amount > (limits.get(name) ?? Number.POSITIVE_INFINITY))
}

/** Reads a list such as `cpu=500m,pods=1`. */
function readAmounts(list = ''): ReadonlyMap<string, number | undefined> {
  const pairs = [...list.matchAll(/([^,=]+)=([\w.]*\w)/g)]
  return new Map(pairs.map(([, name = '', amount = '']) => [name, parseQuantity(amount)]))
}

/** Returns how long a task waits for a refusal to pass. The wait is short if the token's instance is stopped meanwhile. */
export function limitRefusalMs({ client, isExclusive, definition }: TaskOrder): number {
  const isSiteDown = client === undefined ? isSingleInstance(definition.core) : isExclusive
  return isSiteDown ? SITE_DOWN_MS_MAX : POD_START_MS_MAX
}

import { WaiterError } from '@waiter/base'

const UNAVAILABLE_STATUS = 503
const BAD_REQUEST_STATUS = 400

/** Creates `WTR_STORE_UNAVAILABLE`. The caller may retry later or on another node. A write may have taken effect. */
export function storeUnavailable(message: string, cause?: unknown): WaiterError {
  return new WaiterError(message, { code: 'WTR_STORE_UNAVAILABLE', status: UNAVAILABLE_STATUS, retryable: true, cause })
}

/**
 * Creates the error for a retried write whose Raft client session has expired. The session held the result of the
 * earlier attempt, so the outcome is unknown.
 */
export function outcomeUnknown(): WaiterError {
  return storeUnavailable(
    'Whether the write took effect is not known: its session has been forgotten. Look, and try again.',
  )
}

/** Creates `WTR_STORE_LIMIT`, for a key or value that exceeds the store's limits. */
export function storeLimit(message: string): WaiterError {
  return new WaiterError(message, { code: 'WTR_STORE_LIMIT', status: BAD_REQUEST_STATUS })
}

/** Creates `WTR_WATCH_LAGGED`, for a watcher that has fallen behind and must restart its watch. */
export function watchLagged(message: string): WaiterError {
  return new WaiterError(message, { code: 'WTR_WATCH_LAGGED', status: UNAVAILABLE_STATUS, retryable: true })
}

/** Creates `WTR_STORE_SPLIT`, for a call whose keys are in different stores. Nothing was changed. */
export function storeSplit(): WaiterError {
  return new WaiterError('These keys are in different stores. Make one call for each store.', {
    code: 'WTR_STORE_SPLIT',
    status: BAD_REQUEST_STATUS,
  })
}

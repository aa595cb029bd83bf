import { WaiterError } from '@waiter/base'

const UNAVAILABLE_STATUS = 503
const BAD_REQUEST_STATUS = 400

/** `WTR_STORE_UNAVAILABLE`: try again later, or elsewhere; whether a write took effect is unknown. */
export function storeUnavailable(message: string, cause?: unknown): WaiterError {
  return new WaiterError(message, { code: 'WTR_STORE_UNAVAILABLE', status: UNAVAILABLE_STATUS, retryable: true, cause })
}

/** Creates the error for a retried write whose session has expired, so its outcome is unknown. */
export function outcomeUnknown(): WaiterError {
  return storeUnavailable(
    'Whether the write took effect is not known: its session has been forgotten. Look, and try again.',
  )
}

/** `WTR_STORE_LIMIT`: the key or the value can never be stored. */
export function storeLimit(message: string): WaiterError {
  return new WaiterError(message, { code: 'WTR_STORE_LIMIT', status: BAD_REQUEST_STATUS })
}

/** `WTR_WATCH_LAGGED`: the watcher read too slowly and has to start again. */
export function watchLagged(message: string): WaiterError {
  return new WaiterError(message, { code: 'WTR_WATCH_LAGGED', status: UNAVAILABLE_STATUS, retryable: true })
}

/** `WTR_STORE_SPLIT`: the keys of one call are in different stores. Nothing was changed. */
export function storeSplit(): WaiterError {
  return new WaiterError('These keys are in different stores. Make one call for each store.', {
    code: 'WTR_STORE_SPLIT',
    status: BAD_REQUEST_STATUS,
  })
}

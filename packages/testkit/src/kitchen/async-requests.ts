/** The parameters of a call to `/async/request`. */
export interface AsyncOrder {
  readonly requestId: string
  /** How long the test backend reports the async request as still processing. */
  readonly delayMs: number
  /** How long the result is kept after processing ends. */
  readonly storeMs: number
  /** If false, a DELETE gets a 405. */
  readonly allowCancel: boolean
  /** If false, a successful DELETE gets a 200 instead of a 204. */
  readonly answer204OnCancel: boolean
}

export type AsyncState = 'processing' | 'done' | 'unknown'

/**
 * The asynchronous requests that the test backend simulates. Their states are derived from the clock, without timers.
 */
export interface AsyncRequests {
  start(order: AsyncOrder): void
  state(requestId: string): AsyncState
  order(requestId: string): AsyncOrder | undefined
  cancel(requestId: string): void
  /** Counts the requests that are neither cancelled nor expired. */
  count(): number
}

const ASYNC_REQUESTS_MAX = 100_000

/** @param now returns the time in milliseconds on a monotonic clock */
export function createAsyncRequests(now: () => number): AsyncRequests {
  const startedById = new Map<string, { readonly order: AsyncOrder; readonly atMs: number }>()
  const find = (requestId: string) => {
    const started = startedById.get(requestId)
    if (started === undefined) return undefined
    if (now() < started.atMs + started.order.delayMs + started.order.storeMs) return started
    startedById.delete(requestId)
    return undefined
  }
  const forgetExpired = (): void => {
    for (const requestId of startedById.keys()) find(requestId)
  }
  return {
    start: order => {
      if (startedById.size >= ASYNC_REQUESTS_MAX) forgetExpired()
      if (startedById.size >= ASYNC_REQUESTS_MAX) startedById.delete(startedById.keys().next().value as string)
      startedById.set(order.requestId, { order, atMs: now() })
    },
    state: requestId => {
      const started = find(requestId)
      if (started === undefined) return 'unknown'
      return now() < started.atMs + started.order.delayMs ? 'processing' : 'done'
    },
    order: requestId => find(requestId)?.order,
    cancel: requestId => void startedById.delete(requestId),
    count: () => {
      forgetExpired()
      return startedById.size
    },
  }
}

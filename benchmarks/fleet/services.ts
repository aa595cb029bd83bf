/** The four services, and their load. */
export interface Service {
  readonly name: string
  readonly perSecond: number
  /** How long an instance works on a request. */
  readonly workMs: number
  /** How many requests an instance works on at once. Further ones wait inside it. */
  readonly workers: number
  readonly startMs: number
  /** The service's `waiter-app.yaml` sets these keys. `waiter deploy` chooses the rest. */
  readonly keys: Readonly<Record<string, number>>
}

export const SINGLE_SLOT = 'single-slot'

export const SERVICES: readonly Service[] = [
  { name: 'slow-start', perSecond: 4, workMs: 50, workers: 1_000, startMs: 10_000, keys: {} },
  { name: 'asynchronous', perSecond: 8, workMs: 300, workers: 1_000, startMs: 0, keys: {} },
  { name: 'fixed-workers', perSecond: 8, workMs: 100, workers: 4, startMs: 0, keys: {} },
  {
    name: SINGLE_SLOT,
    perSecond: 4,
    workMs: 50,
    workers: 1_000,
    startMs: 0,
    keys: { 'concurrency-level': 1, 'max-instances': 1 },
  },
]

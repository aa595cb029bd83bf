import type { Observation } from '@waiter/scaling'

export const NO_WORK = {
  arrivals: 0,
  answers: 0,
  answerSeconds: 0,
  answerSquares: 0,
  left: 0,
  dropped: 0,
  pendingSeconds: 0,
}

export function seenOf(changes: Partial<Observation>): Observation {
  const counts = { pending: 0, streams: 0, waiting: 0, healthy: 1, requested: 1 }
  return { seconds: 0.1, work: NO_WORK, concurrencyLevel: 250, control: 'level', ...counts, ...changes }
}

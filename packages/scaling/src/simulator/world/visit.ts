import type { Route } from './scenario.ts'

/** One attempt of a client. */
export interface Visit {
  readonly route: Route
  /** The factor on everything that the request needs. */
  readonly size: number
  readonly isFailing: boolean
  readonly sentAt: number
  /** False once the client has got an answer, or has left. */
  isAwaited: boolean
  onAnswer(isGood: boolean): void
}

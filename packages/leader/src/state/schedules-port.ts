import type { TokenRecord } from '@waiter/services'
import type { LeaderState } from './leader-state.ts'

/** What schedules may read and change of tokens. */
export interface ScheduledTokens {
  readonly findLive: (name: string) => TokenRecord | undefined
  /** Takes the instances that a token's windows keep: 0 between windows, and undefined if it has none. */
  readonly keepInstances: (name: string, count: number | undefined) => void
  /** Returns true while the token's single instance is to be replaced after a call. Further calls would prolong that. */
  readonly awaitsCall: (name: string) => boolean
}

/** The part that carries out the schedules of tokens. */
export interface Schedules {
  /** Is called once all tokens are known, with those that may have a schedule. */
  start(names: readonly string[]): void
  tokenChanged(name: string, mayHaveSchedule: boolean): void
}

export type OpenSchedules = (state: LeaderState, tokens: ScheduledTokens) => Schedules

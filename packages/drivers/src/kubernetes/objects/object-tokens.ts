import type { JsonObject, MemberRelease, RolloutRecord, StepRun, TokenRecord } from '@waiter/services'
import type { TokenStanding } from '@waiter/status'
import type { KnownSteps } from '@waiter/status/objects'

/**
 * Runs after a token has been read from the store, and before it is written. It throws to cancel the write. The write
 * fails if the token has changed since, so it never replaces a decision that was made on newer facts.
 */
export type Confirm = () => Promise<void>

/** The stored runs of release steps. */
interface ObjectSteps {
  find(standing: TokenStanding): KnownSteps
  /** Returns true if the store lacks this run, and `recover` would add it. */
  isLost(token: string, run: StepRun): boolean
  /** Stores those runs from an object's status that the store has lost. */
  recover(token: string, listed: readonly StepRun[]): Promise<void>
  /** Returns the kept output of a run that has ended. */
  readOutput(run: StepRun): Promise<Buffer>
}

/** The dependencies for setting the tags that an object declares. */
interface ObjectTags {
  findRollout(token: string): RolloutRecord | undefined
  /** Returns the token that has a host as its own name or in `hosts`. */
  findHostHolder(host: string): string | undefined
  /** @param change returns the token to store, or undefined to leave it */
  change(token: string, change: (live: TokenRecord) => TokenRecord | undefined, confirm: Confirm): Promise<unknown>
}

/** The port through which the reconciler of objects reaches the leader and the store. */
export interface ObjectTokens {
  readonly steps: ObjectSteps
  readonly tags: ObjectTags
  /** Returns a token from the leader's copy, even if it is marked as deleted. */
  find(token: string): TokenRecord | undefined
  /** Returns another owner's token that pods reach if they leave out the namespace of this token's DNS name. */
  findShortNameHolder(token: string): string | undefined
  /** Lists the live tokens that objects manage, in one namespace or in all. */
  listManaged(namespace?: string): readonly string[]
  /** Returns the tokens that have changed, or whose services have, since the last call. */
  takeChanged(): readonly string[]
  /** Returns undefined while the leader has not yet seen the write that `find` returns. */
  standingOf(token: string): TokenStanding | undefined
  /** Lists the control nodes with their releases. */
  listMembers(): readonly MemberRelease[]
  /** @throws WaiterError with a status below 500 if the rules for tokens refuse the write */
  write(change: { token: string; uid: string; body: JsonObject }, confirm: Confirm): Promise<void>
  /** Ends the withdrawal of the latest version, as `waiter retry` does, but keeps its pod. */
  retry(standing: TokenStanding, confirm: Confirm): Promise<void>
  /** Lets a release step run again, and ends the withdrawal of its version. */
  retryStep(standing: TokenStanding, run: StepRun, confirm: Confirm): Promise<void>
  delete(change: { token: string; uid: string }, confirm: Confirm): Promise<void>
  /** Starts the latest version of a token without a request. */
  start(standing: TokenStanding): void
}

/**
 * Crashes on a broken invariant. Assertions stay on in production: a process with corrupt state must not keep writing.
 *
 * @throws {AssertionFailed} when the condition is false
 */
export function assert(condition: boolean, claim: string): asserts condition {
  if (!condition) throw new AssertionFailed(claim)
}

/** Makes the compiler check that a `switch` is exhaustive. Throws if an unexpected value occurs at run time. */
export function assertNever(value: never): never {
  throw new AssertionFailed(`unexpected variant: ${JSON.stringify(value)}`)
}

/** The error for a broken invariant. It indicates a bug in Waiter, not a user's mistake. */
export class AssertionFailed extends Error {
  override readonly name: string = 'AssertionFailed'
}

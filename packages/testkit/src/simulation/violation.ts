/** A broken invariant. It ends the run. */
export class Violation extends Error {
  override readonly name: string = 'Violation'
  /** The check that failed. */
  readonly check: string

  constructor(check: string, message: string) {
    super(message)
    this.check = check
  }
}

/** The reason why a run failed, and its virtual time. */
export interface Finding {
  readonly check: string
  readonly message: string
  readonly atMs: number
}

/** Describes the error that ended a run. An error in the code under test counts as a failed assertion. */
export function toFinding(error: unknown, atMs: number): Finding {
  if (error instanceof Violation) return { check: error.check, message: error.message, atMs }
  return { check: 'assertion', message: error instanceof Error ? (error.stack ?? error.message) : String(error), atMs }
}

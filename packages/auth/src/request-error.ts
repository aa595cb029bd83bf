/** The error that a user gets when Waiter itself ends a request. */
export interface RequestError {
  readonly status: number
  /** A sentence that says what is wrong, where, and how to fix it. */
  readonly message: string
  /** What is known beyond the message, and what to do: people read it below the message, programs find it in the details. */
  readonly explanation?: string
  /** For example `waiter.DeploymentError`; chooses the title. */
  readonly errorClass?: string
  readonly details?: Readonly<Record<string, unknown>>
  readonly headers?: readonly (readonly [name: string, value: string])[]
  readonly title?: string
}

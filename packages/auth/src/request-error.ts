/** The error that a user gets when Waiter itself ends a request. */
export interface RequestError {
  readonly status: number
  /** A sentence that says what is wrong, where, and how to fix it. */
  readonly message: string
  /** Further detail and advice. It appears below the message for people, and in the details for programs. */
  readonly explanation?: string
  /** The error class, such as `waiter.DeploymentError`. It determines the title of the error page. */
  readonly errorClass?: string
  readonly details?: Readonly<Record<string, unknown>>
  readonly headers?: readonly (readonly [name: string, value: string])[]
  readonly title?: string
}

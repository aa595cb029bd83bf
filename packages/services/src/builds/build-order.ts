/** A build that a router has checked and authorized. A host runs it. */
export interface BuildOrder {
  readonly token: string
  /** The user who has asked for the build, and will own the result. */
  readonly owner: string
  /** The user that the build runs as. */
  readonly user: string
  /** The id of the uploaded release. */
  readonly source: string
  readonly command: string
  readonly env: Readonly<Record<string, string>>
  readonly memMb: number
}

export type BuildResult =
  /** `cached` is true if an earlier build had the same inputs, so that nothing ran. */
  | { readonly kind: 'built'; readonly release: string; readonly cached: boolean }
  | { readonly kind: 'failed'; readonly code: string; readonly message: string; readonly retryable: boolean }

/** One line of the response to `POST /builds`. */
export type BuildEvent =
  | { readonly kind: 'waiting' }
  | { readonly kind: 'started'; readonly host: string }
  /** A piece of the command's stdout and stderr. It may end within a line. */
  | { readonly kind: 'output'; readonly text: string }
  | BuildResult

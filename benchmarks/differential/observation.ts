/** One request as the backend received it; all text is Latin-1, a character for a byte. */
export interface SeenRequest {
  /** The id of its case, or -1 if the request does not show it. */
  readonly caseId: number
  readonly method: string
  readonly target: string
  readonly version: string
  /** Names in lower case. */
  readonly fields: readonly (readonly [name: string, value: string])[]
  readonly framing: 'none' | 'length' | 'chunked'
  readonly body: string
  readonly trailers: string
  /** False when the connection ended before the request did. */
  readonly isComplete: boolean
  /** The flaws that a proxy should not have forwarded. */
  readonly flaws: readonly string[]
  readonly bytes: number
}

/** How a conversation stood when nothing more came. */
export type End = 'open' | 'closed'

/** How one proxy handled one case. */
export interface Observation {
  /** Statuses of the final answers, in order. */
  readonly statuses: readonly number[]
  readonly end: End
  /** The answers, when they were no HTTP. */
  readonly nonsense: string
  readonly seen: readonly SeenRequest[]
}

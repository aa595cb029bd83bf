// A run records this history, and the judge reads it. All times are those of the machine's wall clock.

export interface Span {
  readonly fromMs: number
  readonly toMs: number
}

/** A request, as its client saw it. */
export interface Call extends Span {
  readonly id: number
  readonly service: string
  readonly method: string
  /** Undefined if the client got status 200 and its own id. */
  readonly failure: string | undefined
  /** The router that HAProxy's log names. Undefined if HAProxy has chosen none. */
  readonly router: string | undefined
}

/** A line that an instance has written. `address` is that of its host. */
export type Note = {
  readonly atMs: number
  readonly service: string
  readonly address: string
  readonly pid: number
} & (
  | { readonly kind: 'listening' | 'stopping' }
  | {
      readonly kind: 'request'
      readonly id: number
      /** The requests that the instance has not answered, with this one. */
      readonly inFlight: readonly { readonly id: number; readonly router: string; readonly sinceMs: number }[]
    }
)

/** A router was killed, frozen or cut off during this span. */
export interface Harm extends Span {
  readonly router: string
  readonly kind: 'killed' | 'frozen' | 'cut off'
  /** Whether the router had the lease of the single slot just before. */
  readonly hadSingleSlot: boolean
}

/** A time in which no other machine could reach the instances at this address. */
export interface Cut extends Span {
  readonly address: string
}

/** A step of the plan. That of a fault lasts until the cluster is whole again. */
export interface Episode extends Span {
  readonly title: string
  readonly isFault: boolean
  readonly harms: readonly Harm[]
  readonly cuts: readonly Cut[]
}

export interface History {
  readonly episodes: readonly Episode[]
  readonly calls: readonly Call[]
  readonly notes: readonly Note[]
  /** The `concurrency-level` of each service, as its token has it. */
  readonly levels: Readonly<Record<string, number>>
}

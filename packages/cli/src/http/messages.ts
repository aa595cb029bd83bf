import type { Readable } from 'node:stream'

/** One request to Waiter's API. */
export interface ApiRequest {
  readonly method: 'GET' | 'HEAD' | 'POST' | 'PUT' | 'DELETE'
  /** The path and query, relative to the cluster's URL. */
  readonly path: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
  /** A body too large to be held in memory. */
  readonly upload?: { readonly bytes: number; open(): Readable }
  /** Streams the body of a 200 response of any size. The returned response then has an empty body. */
  readonly download?: (piece: Buffer) => Promise<void>
  /** Overrides the configured read timeout. */
  readonly readTimeoutMs?: number
  /** True for one of many reads in a row. These share their connections, whereas any other request opens its own. */
  readonly isOneOfMany?: boolean
}

/** A fully read response. */
export interface ApiAnswer {
  readonly status: number
  /** Returns a header's value by its lower-case name. */
  header(name: string): string | undefined
  readonly body: Buffer
}

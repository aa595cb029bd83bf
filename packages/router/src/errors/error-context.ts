import type { SupportInfo } from './support-info.ts'

/** The request details that an error response includes. */
export interface ErrorContext {
  readonly cid: string
  readonly method: string
  readonly host: string
  readonly path: string
  readonly query: string | null
  readonly accept: string | undefined
  readonly contentType: string | undefined
  /** True for a gRPC call, which gets its error in trailers unless its `accept` header names JSON, HTML or text. */
  readonly isGrpc?: boolean
  readonly principal: string | null
  readonly serviceId: string | null
  readonly instanceId: string | null
  readonly serviceOwner?: string
  readonly token?: string
  readonly supportInfo: readonly SupportInfo[]
  readonly timestamp: Date
  /** The headers of every response that Waiter generates. */
  readonly own: readonly (readonly [name: string, value: string])[]
}

import type { ServiceId } from '@waiter/base'
import type { Descriptor, DescriptorError } from '@waiter/services'

/** The service that was selected to serve a request. */
export interface Selected {
  readonly ok: true
  readonly value: Descriptor
  /** The tokens' current service, if an older version serves in its place. */
  readonly fallbackFrom: ServiceId | undefined
  /** Response headers that pin the client's next request to the same version. */
  readonly answerHeaders: readonly (readonly [name: string, value: string])[]
  /** True if the request's result says nothing about the version, because another one may have served its page. */
  readonly isUnjudged?: boolean
}

/** The result of resolving a request to a service. */
export type Resolution = Selected | { readonly ok: false; readonly error: DescriptorError }

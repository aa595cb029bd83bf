import type { ServiceDescription } from '@waiter/services'

/** The inputs for rendering a section of `/state`. */
export interface SectionRequest {
  readonly include: ReadonlySet<string>
  readonly baseUrl: string
  /** Returns true if the requester may inspect this service. */
  readonly mayLookInside: (description: ServiceDescription) => boolean
}

import type { ServiceDescription } from '@waiter/services'

/** What a section of `/state` is made from. */
export interface SectionRequest {
  readonly include: ReadonlySet<string>
  readonly baseUrl: string
  /** May the requester look inside this service? */
  readonly mayLookInside: (description: ServiceDescription) => boolean
}

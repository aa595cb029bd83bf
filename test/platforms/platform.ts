import type { Description } from '../support/services.ts'

/** What exists on a platform. The platform is asked, not Waiter. */
export interface Inventory {
  /** The service id of each ReplicaSet or app. Empty if the platform has no object for a service. */
  readonly services: readonly string[]
  /** Waiter's instance id (`SERVICE.…`) of each pod or task, including those that are starting or stopping. */
  readonly instances: readonly string[]
}

/** What the scenario needs to know about a platform that runs instances. */
export interface Platform extends AsyncDisposable {
  /** The configuration of a Waiter that uses this platform. */
  readonly config: Readonly<Record<string, unknown>>
  /** Parameters that every service needs here, such as `image`. The scenario's command needs `sh` and `perl`. */
  readonly parameters: Description
  /** Parameters of a version that cannot start, and the reason that `/apps/ID` must give. */
  readonly broken: { readonly parameters: Description; readonly reason: RegExp }
  /** Further parameters of the version that takes over, for example to move it to another platform. */
  readonly successor?: Description
  inventory(): Inventory | Promise<Inventory>
  /** A double calls `listener` synchronously for each API call of Waiter: after its effect, before the response. */
  onCall?(listener: (call: string) => void): void
}

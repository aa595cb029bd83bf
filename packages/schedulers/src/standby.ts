import type { Millis } from '@waiter/base'

/** The facts that the leader stores with an instance on standby, so that the next leader can take it over. */
export interface StandbyNote {
  /** When the instance went on standby, by the leader's wall clock. */
  readonly sinceMs: Millis
  /** When the service had its last request, by the routers' wall clocks. */
  readonly lastRequestMs: Millis
  /** The service's `SleepHistory` at that time. */
  readonly wakes: number
  readonly sleptSeconds: number
}

/** A platform's report about an instance on standby. */
export interface StandbyRecord {
  readonly note: StandbyNote
  /** The host or node, such as `host a1`. All instances with the same place share one budget. */
  readonly place: string
  /** The memory that the instance uses, in whole MiB. A platform that cannot measure it reports `mem`. */
  readonly memMb: number
  /** The cores that the instance has used lately while on standby. Absent until the platform has measured them. */
  readonly cpus?: number
  /** Set if the platform still reserves some CPU for the instance, which another service may need. */
  readonly reservesCpus?: true
  /** Set while the place is short of memory: the MiB that all its instances on standby may keep together. */
  readonly placeMemMbMax?: number
}

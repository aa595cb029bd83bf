import type { InstanceId, Millis } from '@waiter/base'
import type { StandbyNote } from '@waiter/schedulers'

/** The `shortage` of a service whose room is being freed by instances on standby. This wait is no trouble. */
export const STANDBY_GIVES_WAY = 'An instance on standby is stopping to make room.'

/** Says who makes room for a service on a full platform: instances on standby, services that run, or nobody. */
export type RoomGiver = 'standby' | 'services' | null

/** The last instance of a service that its policy has scaled to zero. The instance keeps running, and keeps its slots. */
export interface Standby {
  readonly instanceId: InstanceId
  readonly sinceMs: Millis
  readonly note: StandbyNote
}

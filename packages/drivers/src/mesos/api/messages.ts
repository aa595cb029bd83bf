/** The messages of the v1 scheduler API that Waiter uses, in their JSON form. Mesos leaves empty lists out. */

export interface Id {
  readonly value: string
}

/** An inclusive range. */
export interface Range {
  readonly begin: number
  readonly end: number
}

/** A Mesos resource. Further fields name its role and reservation, and a task must repeat them unchanged. */
export interface Resource {
  readonly name: string
  readonly scalar?: { readonly value: number }
  readonly ranges?: { readonly range?: readonly Range[] }
  /** The role that the resource is reserved for, or `*` if it is unreserved. */
  readonly role?: string
}

/** A maintenance window. `start` exceeds 2^53, so JSON.parse rounds it by less than a microsecond. */
export interface Unavailability {
  readonly start: { readonly nanoseconds: number }
  /** Absent if the window has no end. */
  readonly duration?: { readonly nanoseconds: number }
}

export interface Offer {
  readonly id: Id
  readonly agent_id: Id
  readonly hostname: string
  /** The URL also has a `scheme`, but a master always writes `http` there, whatever the agent speaks. */
  readonly url?: { readonly address: { readonly ip?: string; readonly port: number } }
  readonly resources?: readonly Resource[]
  readonly allocation_info?: { readonly role?: string }
  readonly unavailability?: Unavailability
}

export interface InverseOffer {
  readonly id: Id
  readonly agent_id?: Id
  readonly unavailability: Unavailability
}

export interface TaskName {
  readonly task_id: Id
  readonly agent_id?: Id | undefined
}

export interface TaskStatus extends TaskName {
  readonly state: string
  /** The origin of the update: `SOURCE_MASTER`, `SOURCE_AGENT` or `SOURCE_EXECUTOR`. */
  readonly source?: string
  readonly reason?: string
  readonly message?: string
  readonly healthy?: boolean
  /** Only updates with a uuid are acknowledged. */
  readonly uuid?: string
}

export type MesosEvent =
  | { type: 'SUBSCRIBED'; subscribed: { framework_id: Id; heartbeat_interval_seconds?: number } }
  | { type: 'OFFERS'; offers: { offers?: readonly Offer[] } }
  | { type: 'RESCIND'; rescind: { offer_id: Id } }
  | { type: 'INVERSE_OFFERS'; inverse_offers: { inverse_offers?: readonly InverseOffer[] } }
  | { type: 'UPDATE'; update: { status: TaskStatus } }
  | { type: 'ERROR'; error: { message: string } }
  | { type: 'HEARTBEAT' | 'FAILURE' | 'RESCIND_INVERSE_OFFER' }

interface Filtered {
  readonly filters: { readonly refuse_seconds: number }
}

interface Launch {
  readonly type: 'LAUNCH'
  readonly launch: { readonly task_infos: readonly object[] }
}

export type Call =
  | { type: 'ACCEPT'; accept: Filtered & { offer_ids: readonly Id[]; operations: readonly Launch[] } }
  | { type: 'DECLINE'; decline: Filtered & { offer_ids: readonly Id[] } }
  | { type: 'ACCEPT_INVERSE_OFFERS'; accept_inverse_offers: Filtered & { inverse_offer_ids: readonly Id[] } }
  | { type: 'KILL'; kill: TaskName }
  | { type: 'ACKNOWLEDGE'; acknowledge: TaskName & { uuid: string } }
  | { type: 'RECONCILE'; reconcile: { tasks: readonly TaskName[] } }
  | { type: 'REVIVE' | 'SUPPRESS' }

/** The parts of Mesos's v1 messages that the doubles read and write, in their JSON form. */

export interface Id {
  readonly value: string
}

export interface Resource {
  readonly name: string
  readonly type: 'SCALAR' | 'RANGES'
  readonly scalar?: { readonly value: number }
  readonly ranges?: { readonly range: readonly { readonly begin: number; readonly end: number }[] }
  /** The role for which the resource is reserved, or `*`. */
  readonly role?: string
  readonly allocation_info?: { readonly role: string }
}

export interface TaskInfo {
  readonly name: string
  readonly task_id: Id
  readonly agent_id: Id
  readonly resources?: readonly Resource[]
  readonly command?: {
    readonly shell?: boolean
    readonly value?: string
    readonly arguments?: readonly string[]
    readonly user?: string
    readonly uris?: readonly FetchUri[]
    readonly environment?: { readonly variables: readonly { readonly name: string; readonly value: string }[] }
  }
  readonly container?: {
    readonly type: 'DOCKER' | 'MESOS'
    readonly docker?: { readonly image: string }
    readonly mesos?: { readonly image?: { readonly docker?: { readonly name: string } } }
  }
  readonly kill_policy?: { readonly grace_period?: { readonly nanoseconds: number } }
}

/** A change in the state of a task. */
export interface TaskChange {
  readonly state: string
  readonly source?: string
  readonly reason?: string
  readonly message?: string
  readonly healthy?: boolean
  readonly unreachable_time?: { readonly nanoseconds: number }
}

export interface TaskName {
  readonly task_id: Id
  readonly agent_id?: Id | undefined
}

export interface TaskStatus extends TaskName, TaskChange {
  readonly timestamp: number
  /** Only updates from an agent have a uuid, and only those are acknowledged. */
  readonly uuid?: string
}

export interface FrameworkInfo {
  readonly id?: Id
  readonly user: string
  readonly name: string
  readonly principal?: string
  readonly roles?: readonly string[]
  readonly checkpoint?: boolean
  readonly failover_timeout?: number
  readonly capabilities?: readonly { readonly type: string }[]
}

export interface OfferAnswer {
  readonly offer_ids?: readonly Id[]
  readonly inverse_offer_ids?: readonly Id[]
  readonly operations?: readonly { readonly launch?: { readonly task_infos: readonly TaskInfo[] } }[]
  readonly filters?: { readonly refuse_seconds?: number }
}

export interface Call {
  readonly type: string
  readonly framework_id?: Id
  readonly subscribe?: { readonly framework_info: FrameworkInfo; readonly suppressed_roles?: readonly string[] }
  readonly accept?: OfferAnswer
  readonly decline?: OfferAnswer
  readonly accept_inverse_offers?: OfferAnswer
  readonly kill?: TaskName
  readonly acknowledge?: { readonly agent_id: Id; readonly task_id: Id; readonly uuid: string }
  readonly reconcile?: { readonly tasks?: readonly TaskName[] }
}

export function isTerminal(state: string): boolean {
  return /^TASK_(?:FINISHED|FAILED|KILLED|ERROR|DROPPED|GONE)$/.test(state)
}

/** A file that the agent downloads before it starts a task. */
export interface FetchUri {
  readonly value: string
  readonly extract?: boolean | undefined
  readonly output_file?: string | undefined
}

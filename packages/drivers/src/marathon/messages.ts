/** The parts of Marathon's v2 responses that Waiter reads. */

export interface App {
  readonly id: string
  readonly instances: number
  readonly labels?: Readonly<Record<string, string>>
  readonly env?: Readonly<Record<string, unknown>>
  readonly tasks?: readonly Task[]
  readonly lastTaskFailure?: TaskEnd
  readonly versionInfo?: { readonly lastConfigChangeAt: string }
}

export interface Task {
  readonly id: string
  readonly state: string
  readonly host: string
  readonly ports?: readonly number[]
  readonly startedAt?: string | null
}

export interface TaskEnd {
  readonly taskId: string
  readonly state: string
  readonly host: string
  readonly message?: string
  readonly timestamp: string
}

export type MarathonEvent =
  | ({ readonly eventType: 'status_update_event'; readonly appId: string; readonly taskStatus: string } & Omit<
      TaskEnd,
      'state'
    >)
  | { readonly eventType: 'app_terminated_event'; readonly appId: string }
  | { readonly eventType: 'api_post_event'; readonly appDefinition: { readonly id: string } }

export interface Deployment {
  readonly id: string
  /** The time at which the deployment began. */
  readonly version: string
  readonly affectedApps: readonly string[]
}

/** A launch queue entry for an app that is waiting for offers. Entries for Marathon pods have no `app`. */
export interface QueueEntry {
  readonly app?: { readonly id: string }
  readonly processedOffersSummary?: {
    readonly rejectSummaryLastOffers?: readonly { readonly reason: string; readonly declined: number }[]
  }
}

export function hasEnded(state: string): boolean {
  return /^TASK_(?:FINISHED|FAILED|KILLED|ERROR|DROPPED|GONE|GONE_BY_OPERATOR|UNKNOWN)$/.test(state)
}

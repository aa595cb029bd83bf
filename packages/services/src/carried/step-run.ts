import type { Millis, ServiceId } from '@waiter/base'
import type { TaskCode, TaskRef } from './task.ts'

/**
 * - `running`: the task is stored, and may have begun.
 * - `unreachable`: the same, but its host does not answer.
 * - `unknown`: it may have begun, no longer runs, and nobody has seen its end. Or it has `unkeptFiles`.
 * - `dismissed`: it does not count, and may run again. A user has asked for that, or it has never begun.
 */
export const STEP_STATES = ['running', 'unreachable', 'succeeded', 'failed', 'unknown', 'dismissed'] as const
export type StepState = (typeof STEP_STATES)[number]

/** One run of a release step. */
export interface StepRun {
  /** See `ReleaseStep`. */
  readonly key: string
  /** The service, the write of its token and the revision of its secrets for which the run was begun. */
  readonly serviceId: ServiceId
  readonly etag: string
  readonly secretsRevision?: number | undefined
  readonly version: string
  /** The `owner` and `run-as-user` of that write. The output is theirs, and may contain their secrets. */
  readonly owner: string
  readonly user?: string | undefined
  /** True if no instance of the token may run beside it. */
  readonly isExclusive: boolean
  readonly task: TaskRef
  /** The wall-clock time at which the task was stored. */
  readonly atMs: Millis
  /** For a step that runs on each host: the places at which it has succeeded, each with `files` of its own. */
  readonly places?: readonly { readonly place: string; readonly files?: string | undefined }[] | undefined
  /** Present if what the step writes beside the code is kept. */
  readonly code?: TaskCode | undefined
  /** The places that the run has left before its command began, because they were full. */
  readonly fullPlaces?: readonly string[] | undefined
  /**
   * The `created-at` of the data directory for which the run counts, or null if its service had none. It is absent until
   * the directory exists, and in the records of 0.4.0.
   */
  readonly directory?: Millis | null | undefined
  /** True if the step has succeeded before, so that a line in `cmd` may have left its mark. */
  readonly isRepeated?: true | undefined
  /** True if the run was read from the status of a Kubernetes object, because the store had lost it. */
  readonly isRecovered?: true | undefined
  readonly state: StepState
  /** Why the run waits to begin, or has not succeeded, as a sentence. */
  readonly reason?: string | undefined
  /** The release that contains the code together with what the step has written beside it. */
  readonly files?: string | undefined
  /** Present if the command has succeeded, but its files are not stored. Says whether its host still has them. */
  readonly unkeptFiles?: 'on-host' | 'lost' | undefined
}

/** Returns true if the run's command may be running, or may still begin. */
export function isStepOpen({ state }: Pick<StepRun, 'state'>): boolean {
  return state === 'running' || state === 'unreachable'
}

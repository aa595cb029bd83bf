import type { Millis, ServiceId } from '@waiter/base'
import type { TaskCode, TaskRef } from '../tasks/task.ts'

/** The limit on the runs that a token's record keeps. */
export const STEP_RUNS_MAX = 32

/**
 * - `running`: the task is stored, and may have begun.
 * - `unreachable`: the same, but its host does not answer.
 * - `unknown`: it may have begun, no longer runs, and nobody has seen its end. Or it has `unkeptFiles`.
 * - `dismissed`: it has not succeeded, and may run again. A user has asked for that, or it has never begun.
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
  readonly state: StepState
  /** Why the run waits to begin, or has not succeeded, as a sentence. */
  readonly reason?: string | undefined
  /** The release that contains the code together with what the step has written beside it. */
  readonly files?: string | undefined
  /** Present if the command has succeeded, but its files are not stored. Says whether its host still has them. */
  readonly unkeptFiles?: 'on-host' | 'lost' | undefined
}

/** What became of the release steps of one token. */
export interface StepRecord {
  /** Newest first. Only the first one can be unfinished. */
  readonly runs: readonly StepRun[]
}

/** Returns the run whose command may be running. */
export function findUnfinishedRun(record: StepRecord | undefined): StepRun | undefined {
  const run = record?.runs[0]
  return run?.state === 'running' || run?.state === 'unreachable' ? run : undefined
}

/** Returns the newest run of a step. */
export function findStepRun(record: StepRecord | undefined, key: string | undefined): StepRun | undefined {
  return record?.runs.find(run => run.key === key)
}

/** Returns the run after which a user's instances may start. Files may contain secrets, so each user needs their own. */
export function findStepSuccess(record: StepRecord | undefined, key: string, user: string): StepRun | undefined {
  const runs = record?.runs.filter(run => run.key === key && run.state === 'succeeded') ?? []
  const leftNothing = ({ code, files, places }: StepRun): boolean =>
    code === undefined || (files ?? places) === undefined
  return runs.find(run => run.code?.user === user) ?? runs.find(leftNothing)
}

/** Returns the release from which a place runs the code of a step that has succeeded, if that is not the token's. */
export function findStepFiles(success: StepRun | undefined, place: string): string | undefined {
  return (success?.places?.find(one => one.place === place) ?? success)?.files
}

/**
 * Adds a run, and drops those that it replaces.
 *
 * @param keptKeys the steps of the versions to which the token can return
 */
export function addStepRun(record: StepRecord | undefined, run: StepRun, keptKeys: ReadonlySet<string>): StepRecord {
  const isKept = ({ key, serviceId }: StepRun): boolean => keptKeys.has(key) && serviceId !== run.serviceId
  return { runs: [run, ...(record?.runs.filter(isKept) ?? [])].slice(0, STEP_RUNS_MAX) }
}

/** Changes the run of a task, unless it has finished meanwhile. */
export function changeStepRun(
  record: StepRecord | undefined,
  taskId: string,
  changes: Partial<StepRun>,
): StepRecord | undefined {
  const run = findUnfinishedRun(record)
  return run?.task.id === taskId ? { runs: record!.runs.with(0, { ...run, ...changes }) } : record
}

/**
 * Applies `waiter retry` (rule RS6). Returns undefined if there is nothing to do.
 *
 * `waiter deploy` also retries a failed step or a withdrawn version. So a run whose host does not answer is given up only
 * by a retry that has no other purpose.
 *
 * @param isChecked whether a user has asked for the retry. The `waiter deploy` of 0.3.0 sends one without knowing of steps.
 */
export function retryStep(
  record: StepRecord | undefined,
  key: string | undefined,
  isWithdrawn: boolean,
  isChecked: boolean,
): StepRecord | undefined {
  const runs = record?.runs ?? []
  const isOver = (run: StepRun): boolean =>
    run.key === key && (run.state === 'failed' || (run.state === 'unknown' && isChecked))
  const [newest] = runs
  if (runs.some(isOver)) {
    // The leader finds that the task of such a run has ended, and so only stores its files.
    const again = (run: StepRun): StepRun =>
      run === newest && run.unkeptFiles === 'on-host'
        ? { ...run, state: 'running', reason: undefined, unkeptFiles: undefined }
        : { ...run, state: 'dismissed' }
    return { runs: runs.map(run => (isOver(run) ? again(run) : run)) }
  }
  if (newest?.state !== 'unreachable' || isWithdrawn) return undefined
  const state = newest.key === key ? 'dismissed' : 'unknown'
  return { runs: runs.with(0, { ...newest, state, reason: 'Its host did not answer.' }) }
}

import { isStepOpen, platformOfPlace, type StepRun } from '@waiter/services'

/** The limit on the runs that a token's record keeps. */
export const STEP_RUNS_MAX = 32

/** What became of the release steps of one token. */
export interface StepRecord {
  /** Newest first. Only the first one can be unfinished. */
  readonly runs: readonly StepRun[]
}

/** Returns the run whose command may be running. */
export function findUnfinishedRun(record: StepRecord | undefined): StepRun | undefined {
  const run = record?.runs[0]
  return run && isStepOpen(run) ? run : undefined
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
 * @param isChecked whether a user has asked for the retry.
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

/** Lets a step that has succeeded run again. Returns undefined if it has not succeeded. */
export function repeatStep(record: StepRecord | undefined, key: string | undefined): StepRecord | undefined {
  const isDone = (run: StepRun): boolean => run.key === key && run.state === 'succeeded'
  if (!record?.runs.some(isDone)) return undefined
  return { runs: record.runs.map(run => (isDone(run) ? { ...run, state: 'dismissed', isRepeated: true } : run)) }
}

/** Adds an unfinished run that a record does not know (rule RS11). Only one run can be followed, so it displaces another. */
export function adoptStepRun(record: StepRecord | undefined, run: StepRun): StepRecord {
  // A run may have been recovered, and given up, just before its task was found.
  const isKnown = ({ task, isRecovered, state }: StepRun): boolean =>
    task.id === run.task.id && !(isRecovered && (state === 'unknown' || state === 'dismissed'))
  if (record?.runs.some(isKnown)) return record
  const reason = 'Its record was restored from an earlier time.'
  const displaced = findUnfinishedRun(record)
  const others = (record?.runs ?? [])
    .filter(({ serviceId }) => serviceId !== run.serviceId)
    .map((one): StepRun => (one === displaced ? { ...one, state: 'unknown', reason } : one))
  // A pod's claim outlives the store, and gets a new record. So the run must be bound to its directory again.
  const hasClaim = platformOfPlace(run.task.place) !== undefined && typeof run.directory === 'number'
  return { runs: [hasClaim ? { ...run, directory: undefined } : run, ...others].slice(0, STEP_RUNS_MAX) }
}

/**
 * Returns what a restore stores in place of the `present` record (rule RS11). A restore changes neither what runs on a
 * host nor a data directory, so the present knowledge of those stays.
 */
export function restoreStepRecord(saved: StepRecord | undefined, present: StepRecord): StepRecord | undefined {
  const unfinished = findUnfinishedRun(present)
  const update = (run: StepRun): StepRun => {
    const now = present.runs.find(one => one !== unfinished && one.serviceId === run.serviceId)
    const hasNewDirectory = now?.state === 'succeeded' && now.directory !== run.directory
    return now !== undefined && (run === findUnfinishedRun(saved) || hasNewDirectory) ? now : run
  }
  const restored = saved && { runs: saved.runs.filter(({ task }) => task.id !== unfinished?.task.id).map(update) }
  return unfinished === undefined ? restored : adoptStepRun(restored, unfinished)
}

/** Adds runs that were kept outside the store, unless the record has the same or a later run of their step. */
export function recoverStepRuns(record: StepRecord | undefined, kept: readonly StepRun[]): StepRecord | undefined {
  const stored = record?.runs ?? []
  const lacksSuccess = (run: StepRun, one: StepRun): boolean =>
    run.task.id === one.task.id && isStepOpen(run) && one.state === 'succeeded'
  const lost = kept.filter(
    one => !stored.some(run => run.key === one.key && run.atMs >= one.atMs && !lacksSuccess(run, one)),
  )
  if (lost.length === 0) return undefined
  const others = stored.filter(({ serviceId }) => !lost.some(run => run.serviceId === serviceId))
  const runs = [...lost, ...others].sort((a, b) => Number(isStepOpen(b)) - Number(isStepOpen(a)) || b.atMs - a.atMs)
  const reason = 'Its record was restored from an earlier time.'
  const close = (run: StepRun, at: number): StepRun =>
    at > 0 && isStepOpen(run) ? { ...run, state: 'unknown', reason } : run
  return { runs: runs.slice(0, STEP_RUNS_MAX).map(close) }
}

// The release steps of an object. Its status lists their runs, so that the results outlast Waiter's store.
import { formatIsoTime, isStepOpen, objectOfToken, parseIsoTime, STEP_STATES, type StepRun } from '@waiter/services'
import { sentences } from '../diagnosis/trouble.ts'
import type { TokenStanding } from '../reports/token-standing.ts'

/** The annotation that names the task of a run to repeat. The next run has another task, so the annotation may stay. */
export const RETRY_ANNOTATION = 'waiter/retry-step'
const STEP_TASK = /^step-[0-9a-f]{32}$/
const REASON_CHARS_MAX = 500

/** One run of a release step, as the status of an object lists it. */
export interface ListedStep extends Pick<StepRun, 'key' | 'serviceId' | 'version' | 'state' | 'reason'> {
  readonly task: string
  readonly startTime: string
  readonly hasDataDirectory: boolean
  /** The only pod that may run the command. It is written before the command begins. */
  readonly pod?: string
}

/** What the store knows of the release steps of a token. */
export interface KnownSteps {
  /** The key of the latest version's step, if it has one. */
  readonly key: string | undefined
  /** Newest first. */
  readonly runs: readonly StepRun[]
}

export interface StepVerdict {
  readonly type: 'Reconciling' | 'Stalled'
  readonly reason: 'ReleaseStepRunning' | 'ReleaseStepFailed' | 'ReleaseStepUnknown'
  readonly message: string
}

/** Returns the run that decides whether the latest version may start. A failure holds only for its own service. */
export function findLatestRun({ latest }: TokenStanding, { key, runs }: KnownSteps): StepRun | undefined {
  return runs.find(run => run.key === key && (run.state !== 'failed' || run.serviceId === latest.serviceId))
}

/** Returns true if the step of the latest version has yet to begin. Waiter begins it without waiting for a request. */
export function awaitsStep(standing: TokenStanding, steps: KnownSteps): boolean {
  const { latest, obstacle } = standing
  if (steps.key === undefined || latest.isHealthy || (obstacle ?? latest.withdrawal) !== undefined) return false
  return (findLatestRun(standing, steps)?.state ?? 'dismissed') === 'dismissed'
}

/**
 * Returns true if the latest version is between the start of its step and its first pod. A new leader must ask for it
 * again, because only the former one knew that a pod was wanted.
 */
export function isOnItsWay(standing: TokenStanding, steps: KnownSteps): boolean {
  const { service, withdrawal } = standing.latest
  if ((standing.obstacle ?? withdrawal) !== undefined) return false
  const state = findLatestRun(standing, steps)?.state
  return state === 'running' || (state === 'succeeded' && service?.state === 'starting')
}

/** Returns true if the latest version's step has succeeded since the version was withdrawn, as an old snapshot can say. */
export function isWithdrawalOutdated(standing: TokenStanding, steps: KnownSteps): boolean {
  const { isWithdrawnAtStart, withdrawnAtMs = Number.POSITIVE_INFINITY } = standing
  const run = findLatestRun(standing, steps)
  return isWithdrawnAtStart && run?.state === 'succeeded' && withdrawnAtMs < run.atMs
}

/** Returns true if the annotation names the run that holds the latest version back. */
export function isRetryAsked(standing: TokenStanding, steps: KnownSteps, annotation: string | undefined): boolean {
  const run = findLatestRun(standing, steps)
  if (run === undefined || run.task.id !== annotation) return false
  // A retry first dismisses the run, and then ends the withdrawal. The leader may have changed in between.
  if (run.state === 'dismissed') return standing.latest.withdrawal !== undefined
  return run.state !== 'running' && run.state !== 'succeeded'
}

/** Returns true if the run is known to be that of the object's user. A run that was read from a status is not. */
export function mayShowOutput({ record }: TokenStanding, run: StepRun): boolean {
  return run.user === record['run-as-user']
}

/** Returns undefined unless a run of the latest version's step keeps that version from starting. */
export function judgeStep(standing: TokenStanding, steps: KnownSteps): StepVerdict | undefined {
  const { token, record } = standing
  const [run, object] = [findLatestRun(standing, steps), objectOfToken(token, record)]
  if (run === undefined || object === undefined || run.state === 'succeeded' || run.state === 'dismissed')
    return undefined
  const subject = `The release step of version ${record.version}`
  const annotate = `kubectl -n ${object.namespace} annotate --overwrite wt/${object.name}`
  const retry = `"${annotate} ${RETRY_ANNOTATION}=${run.task.id}"`
  const reason = run.reason?.slice(0, REASON_CHARS_MAX)
  if (run.state === 'failed') {
    const output = mayShowOutput(standing, run)
      ? 'The annotation waiter/show-output=true puts its output into status.output.'
      : 'Its output is no longer available.'
    const advice = `${output} Correct the spec, or repeat the step with ${retry}.`
    return { type: 'Stalled', reason: 'ReleaseStepFailed', message: sentences(`${subject} failed.`, reason, advice) }
  }
  if (run.state === 'running') {
    const message = reason === undefined ? `${subject} runs.` : `${subject} waits. ${reason}`
    return { type: 'Reconciling', reason: 'ReleaseStepRunning', message }
  }
  const isSilent = run.state === 'unreachable'
  const message = sentences(
    `${subject} has an unknown result.`,
    isSilent ? 'Its pod does not answer.' : reason,
    `Make sure that it has ended, and check its effects. Then repeat it with ${retry}.`,
  )
  return { type: isSilent ? 'Reconciling' : 'Stalled', reason: 'ReleaseStepUnknown', message }
}

/** Returns the runs for the status. The `present` ones stay while the store has none, because it may have lost them. */
export function listSteps(
  { key, runs }: KnownSteps,
  present: readonly ListedStep[] | undefined,
): readonly ListedStep[] | undefined {
  // An outdated definition drops both `release-cmd` and this list, which must not cause endless writes.
  if (runs.length === 0 || (key ?? present) === undefined) return present
  const pods = new Map(present?.map(({ task, pod }) => [task, pod === undefined ? {} : { pod }]))
  return runs.map(run => ({
    version: run.version,
    state: run.state,
    ...(run.reason !== undefined && { reason: run.reason.slice(0, REASON_CHARS_MAX).toWellFormed() }),
    task: run.task.id,
    ...pods.get(run.task.id),
    startTime: formatIsoTime(run.atMs),
    key: run.key,
    serviceId: run.serviceId,
    hasDataDirectory: run.directory !== null,
  }))
}

/** Turns the list of a status back into runs. Malformed entries are left out. */
export function readListedSteps(
  listed: readonly ListedStep[],
  { owner, place, isExclusive }: Pick<StepRun, 'owner' | 'isExclusive'> & { readonly place: string },
): readonly StepRun[] {
  return listed.flatMap(({ key, serviceId, version, state, reason, task: id, pod, startTime, hasDataDirectory }) => {
    const atMs = parseIsoTime(startTime)
    if (!STEP_TASK.test(id) || !STEP_STATES.includes(state) || atMs === undefined) return []
    const directory = hasDataDirectory ? undefined : null
    const hasNotBegun = isStepOpen({ state }) && pod === undefined
    // A status can name another user's task. So the run gets no `user`, and nobody is shown its output.
    return [
      {
        key,
        serviceId,
        etag: '',
        version,
        owner,
        isExclusive,
        task: { id, place },
        atMs,
        directory,
        state: hasNotBegun ? 'dismissed' : state,
        reason,
        isRecovered: true,
      },
    ]
  })
}

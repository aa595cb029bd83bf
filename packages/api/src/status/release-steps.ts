import {
  findStepRun,
  findUnfinishedRun,
  putStepFirst,
  releaseStepOf,
  repeatStep,
  retryStep,
  type StepRecord,
} from '@waiter/applications'
import { recordBusy, updateRecord } from '@waiter/base'
import { type PreviousToken, STORE_PREFIXES, type StepRun, type TokenRecord } from '@waiter/services'
import type { DeploymentReport, StepOutputReport, StepReport } from '@waiter/status'
import type { StatusParts } from './token-inspector.ts'

/** A retry gives up after this many changes of the record by the leader. */
const CONFLICTS_MAX = 5

/** Returns the newest run of the step of one of a token's versions. */
export async function readStepRun(
  parts: StatusParts,
  token: string,
  write: PreviousToken,
): Promise<StepRun | undefined> {
  const key = releaseStepOf(write)?.key
  return key === undefined ? undefined : findStepRun(await readRecord(parts, token), key)
}

/** Returns what the report of a deployment says about release steps. A failure names an interrupted step first. */
export async function reportSteps(
  parts: StatusParts,
  token: string,
  latest: TokenRecord,
  deployment: Pick<DeploymentReport, 'state' | 'reason'>,
): Promise<Pick<DeploymentReport, 'reason' | 'release-step' | 'is-step-running'>> {
  const key = releaseStepOf(latest)?.key
  if (key === undefined) return { reason: deployment.reason }
  const record = await readRecord(parts, token)
  const run = findStepRun(record, key)
  const isRunning = findUnfinishedRun(record)?.state === 'running'
  const hasFailed = deployment.state === 'failed' || deployment.state === 'withdrawn'
  const reason = hasFailed && run !== undefined ? putStepFirst(run, token, deployment.reason) : deployment.reason
  return { reason, ...(run && { 'release-step': reportStep(run) }), ...(isRunning && { 'is-step-running': true }) }
}

function reportStep({ task, state, etag, version, reason }: StepRun): StepReport {
  return { task: task.id, host: task.place, state, etag, version, reason: reason ?? null }
}

/** @param position where the reader has got to. The output of another task is read from its beginning. */
export async function readStepOutput(
  { options }: StatusParts,
  run: StepRun,
  position: { readonly task: string | undefined; readonly from: number | undefined },
): Promise<StepOutputReport> {
  const from = position.task === run.task.id ? (position.from ?? 0) : 0
  const report = await options.cluster?.tasks.read(run.task, { from, waitMs: 0 })
  const output = Buffer.concat((report?.output ?? []).map(({ base64 }) => Buffer.from(base64, 'base64')))
  return {
    ...reportStep(run),
    output: output.toString('base64'),
    next: report?.next ?? from,
    skipped: report?.skipped ?? 0,
  }
}

/** The options of `waiter retry`. */
export interface RetryWishes {
  /** Whether a step with an unknown result may run again. */
  readonly isChecked?: boolean
  /** Whether a step that has succeeded runs again. */
  readonly repeatsStep?: boolean
}

/** Lets the step of one of a token's versions run again. @returns false if no run stands in its way */
export async function allowStepAgain(
  parts: StatusParts,
  token: string,
  write: PreviousToken,
  isWithdrawn: boolean,
  { isChecked = false, repeatsStep = false }: RetryWishes,
): Promise<boolean> {
  let isAllowed = false
  await updateRecord({
    store: parts.options.store,
    key: STORE_PREFIXES.releaseSteps + token,
    update: stored => {
      const [record, key] = [stored && JSON.parse(stored), releaseStepOf(write)?.key]
      const repeated = repeatsStep ? repeatStep(record, key) : undefined
      const retried = repeated ?? retryStep(record, key, isWithdrawn, isChecked)
      isAllowed = retried !== undefined
      return isAllowed ? JSON.stringify(retried) : stored
    },
    attemptsMax: CONFLICTS_MAX,
    busy: () => recordBusy('WTR_STORE_UNAVAILABLE', `The release steps of ${token} keep changing. Try again.`),
  })
  return isAllowed
}

async function readRecord({ options }: StatusParts, token: string) {
  const entry = await options.store.get(STORE_PREFIXES.releaseSteps + token)
  return entry && (JSON.parse(entry.value) as StepRecord)
}

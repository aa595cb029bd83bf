import { quoteWord, type ServiceId } from '@waiter/base'
import type { Obstacle, StepRun } from '@waiter/services'
import type { ReleaseStep } from './release-step.ts'
import { findStepRun, findStepSuccess, findUnfinishedRun, type StepRecord } from './step-record.ts'

/** The reason of a step that has no output begins with this text. */
const NOT_STARTED = 'The command did not start.'

/** One service of a token. */
export interface StepInput {
  readonly record: StepRecord | undefined
  readonly serviceId: ServiceId
  /** The user as whom the service runs. */
  readonly user: string
  readonly step: ReleaseStep | undefined
  readonly isSingleInstance: boolean
  /** True if the token sends no new requests to the service. */
  readonly isSuperseded: boolean
  /** The present revision of the token's secrets, if it has any. */
  readonly secretsRevision: number | undefined
  /** Returns true for the token's latest version, or for its fallback if the latest one is withdrawn. */
  isServing(): boolean
  /** Returns true if the service's code may have run without a record, as under an earlier release of Waiter. */
  mayHaveRun(): boolean
}

export type StepDecision =
  /** Instances may start. */
  | { readonly kind: 'pass' }
  /** The step must run now. */
  | { readonly kind: 'run' }
  /** No instance may start before this run has finished. */
  | { readonly kind: 'wait'; readonly run: StepRun }
  /** No instance may start, because this run has not succeeded. */
  | { readonly kind: 'refuse'; readonly run: StepRun }
  /** No instance may start, and the step does not run, because the token has moved on. */
  | { readonly kind: 'skip' }

/** Decides whether a service may start instances, or must first run its release step (rules RS1 to RS5, RS7). */
export function decideStep(input: StepInput): StepDecision {
  const { record, step } = input
  const unfinished = findUnfinishedRun(record)
  if (unfinished !== undefined && (unfinished.isExclusive || input.isSingleInstance))
    return { kind: 'wait', run: unfinished }
  if (step === undefined || findStepSuccess(record, step.key, input.user) !== undefined) return { kind: 'pass' }
  const failure = findFailure(input, step)
  if (failure !== undefined) return { kind: 'refuse', run: failure }
  const own = step.isOnEachHost ? decideOwnLine(input, findStepRun(record, step.key)) : undefined
  if (own !== undefined) return own
  if (unfinished !== undefined) return { kind: 'wait', run: unfinished }
  return { kind: input.isServing() ? 'run' : 'skip' }
}

/**
 * Decides for a service whose instances find the mark of their line, or else run the line by themselves.
 *
 * @param newest the newest run of the line, for any service
 * @returns undefined if the line is treated like any other step
 */
function decideOwnLine(input: StepInput, newest: StepRun | undefined): StepDecision | undefined {
  if (newest === undefined) return input.mayHaveRun() ? { kind: 'pass' } : undefined
  if (input.isServing() || newest === findUnfinishedRun(input.record)) return undefined
  // No step will run for this service, so the result for another one decides.
  if (newest.state === 'failed') return { kind: 'refuse', run: newest }
  return newest.state === 'succeeded' || (!input.isSuperseded && input.mayHaveRun()) ? { kind: 'pass' } : undefined
}

/** A failure holds for its service and secrets. A run with an unknown result holds for all services of its code. */
function findFailure({ record, serviceId, secretsRevision }: StepInput, { key }: ReleaseStep): StepRun | undefined {
  return record?.runs.find(run =>
    run.state === 'failed'
      ? run.serviceId === serviceId && run.secretsRevision === secretsRevision
      : run.state === 'unknown' && run.key === key,
  )
}

/** The reason why a release step keeps instances from starting. */
export type StepObstacle = Obstacle<'release-step' | 'release-step-unreachable' | 'release-step-failed'>

/** Explains a decision to users. Returns undefined if instances may start. */
export function explainStep(
  decision: StepDecision,
  token: string,
  serviceId: ServiceId,
  address = token,
): StepObstacle | undefined {
  if (decision.kind === 'pass') return undefined
  if (decision.kind === 'run') return { cause: 'release-step', message: 'Its release step comes first.' }
  if (decision.kind === 'skip')
    return { cause: 'release-step', message: 'Its release step does not run, because the token has moved on.' }
  const { state, reason, task, version, unkeptFiles } = decision.run
  const isOwn = decision.run.serviceId === serviceId
  const subject = isOwn ? 'Its release step' : `The release step of version ${version}`
  const retry = `waiter retry ${quoteWord(token)}`
  if (state === 'running' && reason !== undefined)
    return { cause: 'release-step', message: `${subject} waits. ${reason}` }
  if (state === 'running') return { cause: 'release-step', message: `${subject} ${isOwn ? 'runs' : 'must end first'}.` }
  if (state === 'unreachable')
    return {
      cause: 'release-step-unreachable',
      message: `${subject} may still run on the host ${task.place}, which does not answer.`,
      advice: `If you are sure that it has ended, check its effects, and run: ${retry}`,
    }
  if (state === 'failed')
    return {
      cause: 'release-step-failed',
      message: `${subject} failed. ${reason}`,
      advice:
        isOwn && !reason?.startsWith(NOT_STARTED)
          ? `To read its output: waiter logs ${quoteWord(address)} --release`
          : `To run it again: ${retry}`,
    }
  if (unkeptFiles !== undefined)
    return {
      cause: 'release-step-failed',
      message: `${subject} is incomplete. ${reason}`,
      advice: `${unkeptFiles === 'lost' ? 'To run the command again' : 'Make room, and store them'}: ${retry}`,
    }
  return {
    cause: 'release-step-failed',
    message: `${subject} no longer runs, and Waiter cannot know whether it has finished. ${reason}`,
    advice: `Check its effects. To run it again: ${retry}`,
  }
}

/** Begins the reason why a deployment has failed with its interrupted step, which may have left the data half changed. */
export function putStepFirst(run: StepRun, token: string, reason: string): string {
  const hasBegun = run.state === 'running' && run.reason === undefined
  if (!hasBegun && run.state !== 'unreachable' && run.state !== 'unknown') return reason
  const { message, advice } = hasBegun
    ? {
        message: `Its release step has not ended on the host ${run.task.place}, so the data may be half migrated.`,
        advice: 'Check the effects of the step before you roll back.',
      }
    : explainStep({ kind: 'refuse', run }, token, run.serviceId)!
  return reason.includes(message) ? reason : `${message} ${reason} ${advice}`
}

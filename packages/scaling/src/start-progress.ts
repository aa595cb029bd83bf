import type { ServiceDefinition } from '@waiter/services'
import { newestOf } from './deployment-error.ts'
import { explainMemory, explainStart, type StartCause } from './explain-start.ts'
import { type InstanceFacts, isOverMemory, signalOf } from './instance-facts.ts'
import { tellingLineOf } from './last-output.ts'

/** Progress is reported only for starts that take longer than this. Most services start faster. */
const QUIET_MS = 1_000
/** How long an instance's failure is shown to users. For failing starts, the service's grace period is added. */
const FORGOTTEN_AFTER_MS = 300_000
/** The number of failed starts before they are reported. One may be a fluke while other instances are running. */
const VAIN_STARTS_MIN = 2
const LEAK = 'If its use grows for as long as it runs, it has a leak, and more mem only delays the end.'

/** A status message about starts, for users. Its text is null if there is nothing to report. */
export interface StartNews {
  readonly text: string | null
  /** The parts of the text, for the status. */
  readonly cause?: Omit<StartCause, 'isCertain'>
  /** The most relevant output line of the failed instance, or null. Only users who manage the service may see it. */
  readonly output: string | null
  /** When this message next changes through the passage of time alone. */
  readonly untilMs: number
}

const NO_NEWS: StartNews = { text: null, output: null, untilMs: Number.POSITIVE_INFINITY }

export interface DescribeProgressInput {
  readonly definition: ServiceDefinition
  /** The instances that have failed since the service was last healthy. */
  readonly failed: readonly InstanceFacts[]
  readonly starting: readonly InstanceFacts[]
  readonly nowMs: number
}

/** Describes the startup progress of a service that has no healthy instance yet (rule D14). */
export function describeProgress({ definition, failed, starting, nowMs }: DescribeProgressInput): StartNews {
  const failure = newestOf(failed)
  if (failure !== undefined) {
    const cause = explainFailure(failure, definition)
    const text = join('A start has failed and is tried again.', cause.text)
    return { ...newsOf({ ...cause, text }), output: tellingLineOf(failure) ?? null }
  }
  const oldest = starting.reduce<InstanceFacts | undefined>(
    (known, instance) => (known === undefined || instance.startedAtMs < known.startedAtMs ? instance : known),
    undefined,
  )
  if (oldest === undefined) return NO_NEWS
  const fromMs = oldest.startedAtMs + QUIET_MS
  if (nowMs < fromMs) return { ...NO_NEWS, untilMs: fromMs }
  const cause = explainStart(oldest, definition)
  return cause === undefined ? NO_NEWS : newsOf(cause)
}

export interface DescribeFailingStartsInput {
  readonly definition: ServiceDefinition
  /** The instances that have failed to start since the last successful start. */
  readonly failed: readonly InstanceFacts[]
  readonly nowMs: number
}

/** Describes why further instances fail to start while others serve (rule L6). */
export function describeFailingStarts({ definition, failed, nowMs }: DescribeFailingStartsInput): StartNews {
  const failure = newestOf(failed)
  if (failure === undefined || failed.length < VAIN_STARTS_MIN) return NO_NEWS
  const graceMs = definition.effective['grace-period-secs'] * 1_000
  const untilMs = (failure.endedAtMs ?? failure.startedAtMs) + graceMs + FORGOTTEN_AFTER_MS
  if (nowMs >= untilMs) return NO_NEWS
  return { ...newsOf(explainFailure(failure, definition)), output: tellingLineOf(failure) ?? null, untilMs }
}

export interface DescribeRecentFailureInput {
  readonly definition: ServiceDefinition
  /** Instances that had served and then failed. */
  readonly failed: readonly InstanceFacts[]
  readonly nowMs: number
}

/** Describes the failure of a serving instance, which aborted its requests, for five minutes afterwards (rule D16). */
export function describeRecentFailure({ definition, failed, nowMs }: DescribeRecentFailureInput): StartNews {
  const expiryOf = ({ endedAtMs }: InstanceFacts): number =>
    (endedAtMs ?? Number.NEGATIVE_INFINITY) + FORGOTTEN_AFTER_MS
  const recent = failed.filter(one => nowMs < expiryOf(one))
  const failure = newestOf(recent)
  if (failure === undefined) return NO_NEWS
  const alike = recent.filter(one => isOverMemory(one) === isOverMemory(failure))
  const untilMs = Math.min(...alike.map(expiryOf))
  // Schedulers keep only the latest failures, so there may have been more.
  const repeats = alike.length > 1 ? `That has happened at least ${alike.length} times in five minutes.` : ''
  const memory = explainMemory(failure, definition, 'An instance')
  if (memory !== undefined) {
    const text = join(memory.text, repeats)
    return { ...newsOf({ ...memory, text, advice: join(memory.advice, repeats && LEAK) }), untilMs }
  }
  const text = join(`An instance has failed: ${describeEnd(failure)}.`, repeats)
  const isUnhealthy = failure.endCause?.kind === 'health-checks'
  const kind = isUnhealthy ? 'health-check' : 'crash'
  return { ...newsOf({ kind, text, advice: isUnhealthy ? adviceOnSilence(failure) : '' }), untilMs }
}

function describeEnd(failure: InstanceFacts): string {
  const signal = failure.exitCode === null ? undefined : signalOf(failure)
  return `${failure.message ?? 'it is gone'}${signal === undefined ? '' : ` (${signal})`}`
}

/** Advice for an instance that was stopped because its health checks timed out. */
function adviceOnSilence({ findings }: InstanceFacts): string {
  return findings?.check?.problem === 'timeout'
    ? 'If a long request kept it from answering, set socket-timeout-ms to the time that requests need.'
    : ''
}

type Cause = NonNullable<StartNews['cause']>

function explainFailure(failure: InstanceFacts, definition: ServiceDefinition): Cause {
  const text = failure.message === null ? '' : `${failure.message}.`
  return explainStart(failure, definition) ?? { kind: 'launch-failed', text, advice: '' }
}

function newsOf(cause: Cause): StartNews {
  return { ...NO_NEWS, text: join(cause.text, cause.advice), cause }
}

function join(...sentences: readonly string[]): string {
  return sentences.filter(sentence => sentence !== '').join(' ')
}

import { excerptOutput, type InstanceId, type Millis } from '@waiter/base'
import { explainStart } from '@waiter/scaling'
import type { InstanceRecord } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import type { RecentTraffic, ServiceDetails, ServiceStatus, StandbyStatus, StatusState } from '@waiter/services/status'
import { asSentence, ServiceJournal } from '../journal/service-journal.ts'
import type { ServiceView } from './leader-api.ts'
import type { ServiceSummary } from './leader-link.ts'

/** The fewest failed requests per minute that count towards a service's error rate. Fewer are treated as noise. */
const ERRORS_MIN = 3
/** At these error rates, a service needs attention or counts as failing. */
const ERROR_SHARE_ATTENTION = 0.1
const ERROR_SHARE_FAILING = 0.5
const OUTPUT_LINES_MAX = 10
const USUAL_REASONS: Readonly<Partial<Record<StatusState, string>>> = {
  idle: 'It was scaled to zero.',
  starting: 'No instance is healthy yet.',
}

export interface ServiceFacts {
  readonly definition: ServiceDefinition
  readonly summary: ServiceSummary
  readonly wanted: number
  readonly waiting: number
  readonly scalingReason: string
  readonly sinceMs: Millis | null
  readonly recent: RecentTraffic | null
  /** The time since which most of the service's requests have been failing. */
  readonly errorsSinceMs: Millis | null
  readonly standby?: StandbyStatus | undefined
}

export function stateOf(healthy: number, requested: number, hasProblem: boolean): StatusState {
  if (healthy > 0) return 'running'
  if (hasProblem) return 'failing'
  return requested > 0 ? 'starting' : 'idle'
}

export function describeStatus(facts: ServiceFacts): ServiceStatus {
  const { definition, summary, recent, waiting, standby } = facts
  const { healthy, requested, problem } = summary
  // Leave out requests that got no slot, because they say nothing about the instances that are healthy now.
  const isErring = healthy > 0 && errorShareOf(recent, recent?.refused) >= ERROR_SHARE_FAILING
  const state = isErring ? 'failing' : stateOf(healthy, requested + Number(waitsForRoom(facts)), problem !== null)
  const trouble = findTrouble(facts)
  const scaling = standby
    ? `It is on standby in ${standby.memMb} MiB, so the next request needs no start.`
    : facts.scalingReason
  const usual = (state === 'starting' && summary.startProgress) || USUAL_REASONS[state] || scaling
  return {
    id: definition.id,
    version: definition.effective.version,
    user: definition.effective['run-as-user'],
    sources: summary.sourceTokens.flat(),
    state,
    sinceMs: isErring ? facts.errorsSinceMs : facts.sinceMs,
    reason: trouble === undefined ? usual : asSentence(trouble),
    needsAttention: trouble !== undefined,
    isCrashing: Number(problem?.details['failed-instances']) > 0,
    healthy,
    wanted: facts.wanted,
    running: Math.max(0, summary.outstanding - waiting),
    waiting,
    recent,
    lastRequestMs: summary.lastRequestMs,
    ...(standby && { standby }),
    successions: summary.successions.map(({ version, kind, reason }) => ({ version, kind, reason })),
  }
}

/** Returns true if a request or an update needs an instance, and a limit such as a quota withholds it. */
function waitsForRoom({ summary, waiting }: ServiceFacts): boolean {
  return Boolean(summary.startTrouble) && (waiting > 0 || summary.successions.some(({ kind }) => kind === 'pending'))
}

function errorShareOf(recent: RecentTraffic | null, ignored = 0): number {
  return recent === null || recent.errors - ignored < ERRORS_MIN
    ? 0
    : (recent.errors - ignored) / (recent.requests - ignored)
}

function findTrouble({ summary: { problem, startTrouble, recentFailure }, recent }: ServiceFacts): string | undefined {
  if (problem !== null) return String(problem.details.cause ?? problem.message)
  if (startTrouble && recent?.refused) return startTrouble
  if (errorShareOf(recent) >= ERROR_SHARE_ATTENTION)
    return `${recent?.errors} of ${recent?.requests} requests failed in the last minute${recent?.refused ? `; ${recent.refused} got no instance` : ''}.`
  return startTrouble || recentFailure || undefined
}

/** Describes the running instances and the most recent failure. */
export function describeInstances({
  definition,
  summary,
  instances,
  scaling,
}: ServiceView): Pick<ServiceDetails, 'instances' | 'failure'> {
  const isLeaving = (id: InstanceId): boolean => Object.hasOwn(scaling.removals ?? {}, id)
  const running = instances.flatMap(({ instanceId, state, host, port, startedAtMs: atMs }) =>
    state === 'failed' || state === 'killed'
      ? []
      : [{ atMs, 'instance-id': instanceId, state: isLeaving(instanceId) ? ('stopping' as const) : state, host, port }],
  )
  // Report the last failure of a rolled-back version too. While some of its instances are still starting, the service
  // has no `problem` yet that would explain the rollback.
  const isWithdrawn = summary.successions.some(({ kind }) => kind === 'withdrawn')
  if (!(summary.problem || summary.startTrouble || summary.recentFailure || isWithdrawn)) return { instances: running }
  const [failed] = instances
    .filter(({ state }) => state === 'failed')
    .sort((a, b) => (b.endedAtMs ?? 0) - (a.endedAtMs ?? 0))
  const advice =
    summary.problem?.details.advice ?? (failed?.healthyAtMs === null && explainStart(failed, definition)?.advice)
  const failure = {
    advice: advice ? String(advice) : null,
    output: outputOf(failed),
    description: definition.effective,
  }
  return { instances: running, failure }
}

function outputOf(record: InstanceRecord | undefined): readonly string[] {
  const text = (record?.stderrTail || record?.findings?.stdoutTail || '').trimEnd()
  return text === '' ? [] : excerptOutput(text, { linesMax: OUTPUT_LINES_MAX }).split(/\r?\n/)
}

/**
 * Derives a service's details from the `ServiceView` that a leader of release 0.1.0 sends. Requests without a slot
 * count as waiting.
 */
export function detailsOfView(view: ServiceView): ServiceDetails {
  const { definition, summary, instances, scaling } = view
  const journal = new ServiceJournal()
  journal.orderCause = 'The leader does not record the cause.'
  for (const record of instances) journal.observe(record, undefined, definition)
  const status = describeStatus({
    definition,
    summary,
    wanted: summary.requested,
    waiting: Math.max(0, summary.outstanding - summary.healthy * definition.effective['concurrency-level']),
    scalingReason: String(scaling.reason ?? ''),
    sinceMs: summary.problem === null ? null : journal.firstFailureMs,
    recent: null,
    errorsSinceMs: null,
  })
  return { status, ...describeInstances(view), events: journal.events(instances), decisions: [], coldStarts: [] }
}

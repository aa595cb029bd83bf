import { excerptOutput, type InstanceId, type Millis } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import { envOwnersOf, pinnedVersionOf, type ServiceDefinition } from '@waiter/services'
import type { ServiceDetails, ServiceStatus, StandbyStatus, StatusState } from '@waiter/status'
import {
  describeCalm,
  doInstancesFail,
  type Fault,
  findTroubles,
  QUOTED_SETTINGS,
  type RecentTraffic,
  type Settings,
  type TroubleFacts,
} from '@waiter/status/diagnosis'
import { asSentence } from '../journal/service-journal.ts'
import type { ServiceView } from './leader-api.ts'
import type { ServiceProblem, ServiceSummary } from './leader-link.ts'

const OUTPUT_LINES_MAX = 10

/** The facts that a service's definition and summary do not give. */
export type LeaderFacts = Omit<TroubleFacts, 'hasCauses' | 'settings' | 'isHopeless'> &
  Pick<ServiceStatus, 'symptom' | 'otherPort'>

export interface ServiceFacts {
  readonly definition: ServiceDefinition
  readonly summary: ServiceSummary
  readonly wanted: number
  readonly waiting: number
  readonly isScalingDown: boolean
  /** True while the leader has ordered instances, and the platform has not confirmed the order. */
  readonly hasOpenOrder?: boolean
  /** Names the rule or the job that keeps instances, if one does. */
  readonly hold?: string | undefined
  readonly known: LeaderFacts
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
  const isErring = healthy > 0 && doInstancesFail(recent)
  const awaitsInstance = facts.hasOpenOrder === true || waitsForRoom(facts)
  const state = isErring ? 'failing' : stateOf(healthy, requested + Number(awaitsInstance), problem !== null)
  const settings = Object.fromEntries(QUOTED_SETTINGS.map(name => [name, definition.effective[name]])) as Settings
  const figures = {
    healthy,
    wanted: facts.wanted,
    running: Math.max(0, summary.outstanding - waiting),
    waiting,
    recent,
  }
  const { symptom, otherPort, ...given } = facts.known
  const known: TroubleFacts = { ...given, hasCauses: true, settings, isHopeless: problem !== null }
  const condition = { id: definition.id, ...figures, facts: known }
  const [trouble] = findTroubles(condition)
  const describeUsual = (): string => {
    if (state === 'idle') return 'It was scaled to zero. The next request starts it.'
    if (state === 'starting') return summary.startProgress || 'The first instance is starting.'
    if (standby) return `It is on standby in ${standby.memMb} MiB, so the next request needs no start.`
    return describeCalm({ ...condition, isScalingDown: facts.isScalingDown, hold: facts.hold })
  }
  const pinned = pinnedVersionOf(definition.core)
  return {
    id: definition.id,
    version: definition.effective.version,
    user: definition.effective['run-as-user'],
    // The leader keeps the statuses of stopped services, so the copy drops the spare capacity that `flat` leaves.
    sources: summary.sourceTokens.flat().slice(),
    ...(pinned && { pinned: { token: pinned.token, id: pinned.id } }),
    state,
    sinceMs: isErring ? facts.errorsSinceMs : facts.sinceMs,
    reason: trouble?.reason ?? describeUsual(),
    needsAttention: trouble?.isUrgent === true,
    ...(symptom !== undefined && { symptom }),
    ...(otherPort !== undefined && { otherPort }),
    ...(trouble && { facts: condition.facts }),
    ...(trouble && known.capacity?.hold?.routes.length ? { envOwners: envOwnersOf(definition.effective) } : {}),
    ...(summary.isStale && !summary.isOnTheFly && { isSuperseded: true }),
    ...(summary.awaitsJob && { awaitsJob: true }),
    isCrashing: Number(problem?.details['failed-instances']) > 0,
    ...figures,
    lastRequestMs: summary.lastRequestMs,
    ...(standby && { standby }),
    successions: summary.successions.map(({ version, kind, reason, isInDoubt }) => ({
      version,
      kind,
      reason,
      ...(isInDoubt && { isInDoubt }),
    })),
  }
}

/** Returns true if a request or an update needs an instance, and a limit such as a quota withholds it. */
function waitsForRoom({ summary, waiting }: ServiceFacts): boolean {
  return Boolean(summary.startTrouble) && (waiting > 0 || summary.successions.some(({ kind }) => kind === 'pending'))
}

/** Describes the reason why no instance of a service can start. */
export function faultOfProblem({ key, message, details }: ServiceProblem): Fault {
  // A scheduler's refusal has the code of an error instead of the name of a cause.
  const named = key.startsWith('WTR_') ? 'start-refused' : key
  const kind = key === 'WTR_UNSUPPORTED_SERVICE' ? 'unsupported' : named
  return { kind, text: asSentence(String(details.cause ?? message)), advice: String(details.advice ?? '') }
}

/** Describes the running instances and the most recent failure. */
export function describeInstances(
  { definition, summary, instances, scaling }: ServiceView,
  status: ServiceStatus,
): Pick<ServiceDetails, 'instances' | 'failure'> {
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
  const { facts } = status
  const failure = {
    advice: (facts && findTroubles({ ...status, facts })[0]?.remedy) ?? null,
    output: outputOf(failed),
    description: definition.effective,
  }
  return { instances: running, failure }
}

function outputOf(record: InstanceRecord | undefined): readonly string[] {
  const text = (record?.stderrTail || record?.findings?.stdoutTail || '').trimEnd()
  return text === '' ? [] : excerptOutput(text, { linesMax: OUTPUT_LINES_MAX }).split(/\r?\n/)
}

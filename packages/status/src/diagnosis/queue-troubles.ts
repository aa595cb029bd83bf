// Finds out why requests wait for an instance, or have ended in the queue.
import { countOf } from '@waiter/base'
import { describeGrowth, explainCapacity, withAutoTune } from './capacity-troubles.ts'
import type { Supply } from './facts.ts'
import { explainFault } from './faults.ts'
import { adviseOnHold, describeHold, type Hold, holdOf, isOfInstances, WAY_OUT } from './hold-troubles.ts'
import {
  areMany,
  areNotable,
  changing,
  describeHeldStarts,
  type Finding,
  logsCommand,
  type Patient,
  quote,
  quoteTimeout,
  sentences,
  type Trouble,
} from './trouble.ts'

/** The highest values that the parameters accept. */
const INSTANCES_MAX = 2_000
const CONCURRENCY_MAX = 10_000
const TIMEOUT_MS_MAX = 3_600_000
const QUEUE_TIMEOUT_MS_SUGGESTED_MIN = 30_000
const QUEUE_LENGTH_SUGGESTED_MIN = 100

const RAISE_CONCURRENCY = 'If an instance can serve more requests at once, raise concurrency-level.'
const NAME_PROXY =
  'For a time, all requests came from one address, so clients could not take turns in the queue. If that is a proxy, an administrator must list it in trusted-proxies, and it must send x-forwarded-for.'

/** The effects that a lack of instances has on requests. */
export interface Queueing {
  /** Describes the effects. Empty if none is worth mentioning. */
  readonly text: string
  /** True if requests have failed, or have been waiting for some time. */
  readonly isLasting: boolean
  readonly hasManyErrors: boolean
  readonly weight: number
  /** The supply that the effects stem from: the present one while requests wait. */
  readonly supply: Supply
  /** The limit of `auto-tune` that the effects stem from. */
  readonly hold: Hold | undefined
}

export function examineQueue(patient: Patient): Queueing {
  const { waiting, recent, facts, healthy } = patient
  const { 'left-queue': left = 0, 'session-wait': pinned = 0 } = facts.failures
  const refused = Math.max(0, (recent?.refused ?? 0) - pinned)
  const [lost, total] = [refused + left, (recent?.requests ?? 0) + left]
  const hasErrors = areNotable(lost, total)
  const present = holdOf(patient)
  // A limit that is still opening holds for a moment. Neither it nor a short queue explains the losses of a cold start.
  const isAfterStart = hasErrors && facts.lastRefusal?.healthy === 0 && healthy > 0
  const isMoment = present?.evidence === 'opening' ? isAfterStart || !hasErrors : isAfterStart && !facts.isQueueStanding
  const hold = isMoment ? undefined : present
  return {
    hold,
    text: sentences(
      waiting > 0 &&
        hold?.waiting !== waiting &&
        !isMoment &&
        `${countOf(waiting, 'request')} ${waiting === 1 ? 'waits' : 'wait'}.`,
      hasErrors && `Of ${countOf(total, 'request')} in the last minute, ${describeLosses(patient, refused)}.`,
    ),
    isLasting: hasErrors || (facts.isQueueStanding === true && !isMoment),
    hasManyErrors: areMany(lost, total),
    weight: lost + waiting,
    supply: ((waiting === 0 || isMoment) && hasErrors && facts.lastRefusal) || { healthy, obstacle: facts.obstacle },
  }
}

function describeLosses(patient: Patient, refused: number): string {
  const { failures } = patient.facts
  const { 'queue-timeout': late = 0, 'client-queue-timeout': hasty = 0, 'queue-full': full = 0 } = failures
  const losses = [
    [late, `waited longer than ${quoteTimeout(patient, 'queue-timeout-ms')}`],
    [hasty, 'waited longer than their own time-out header allows'],
    [full, `found the queue at ${quote(patient, 'max-queue-length')}`],
    [failures['left-queue'] ?? 0, 'lost their client while they waited'],
    [refused - late - hasty - full, 'got no instance'],
  ] as const
  return losses.flatMap(([count, text]) => (count > 0 ? `${count} ${text}` : [])).join(', and ')
}

/** Explains queueing at healthy instances that no obstacle keeps from growing in number. */
export function explainFullInstances(patient: Patient, queueing: Queueing): Trouble | undefined {
  const { text, isLasting, hasManyErrors, weight, supply, hold } = queueing
  const isAtLimit = supply.healthy >= patient.facts.settings['max-instances']
  const limitsRoutes = hold !== undefined && !isOfInstances(hold)
  if ((text === '' && hold === undefined) || !(isAtLimit || isLasting || limitsRoutes)) return undefined
  const capacity = explainCapacity(patient)
  const finding = withAutoTune(patient, capacity ?? explainWait(patient, queueing, isAtLimit), isLasting)
  // A queue at a limit does not go away by itself, whereas one that waits for more instances does.
  const isStuck = isAtLimit || capacity !== undefined || limitsRoutes
  const isUrgent = hasManyErrors || (isStuck && patient.facts.isQueueStanding === true)
  return withQueueing({ ...finding, isUrgent, weight }, patient, queueing)
}

/** Completes the finding for a queue: a hold of `auto-tune` comes first, and the effects on requests last. */
export function withQueueing(trouble: Trouble, patient: Patient, { hold, text, supply }: Queueing): Trouble {
  const reason = sentences(hold && describeHold(hold, patient), trouble.reason, text)
  const lacksTurns = supply.healthy > 0 && patient.facts.failures['one-address'] !== undefined
  return { ...trouble, reason, remedy: lacksTurns ? sentences(NAME_PROXY, trouble.remedy) : trouble.remedy }
}

function explainWait(patient: Patient, { hold, supply }: Queueing, isAtLimit: boolean): Finding {
  if (isAtLimit && hold?.evidence !== 'opening') return explainLimit(patient)
  if (hold !== undefined)
    return { cause: 'auto-tune', reason: describeScaling(patient), ...adviseOnHold(hold, patient) }
  if (supply.isHeld)
    return {
      cause: 'auto-tune',
      reason: 'Waiter held requests back because of auto-tune.',
      remedy: WAY_OUT,
      command: null,
    }
  return explainLag(patient)
}

/** Returns true if Waiter itself gives instances fewer requests than `concurrency-level`, so that raising it is useless. */
function isLevelLearned(patient: Patient): boolean {
  const { running, healthy, facts } = patient
  const level = facts.settings['concurrency-level']
  const isTuned = facts.autoTune === 'on' && facts.hasAffinity !== true
  return holdOf(patient) !== undefined || (isTuned && level > 1 && running < healthy * level)
}

function describeScaling(patient: Patient): string {
  const { healthy, wanted } = patient
  return sentences(wanted > healthy && `It is scaling up from ${healthy} to ${wanted}.`, describeHeldStarts(patient))
}

function describeSlots(patient: Patient): string {
  return isLevelLearned(patient)
    ? `auto-tune chooses how many requests an instance gets at a time, up to ${quote(patient, 'concurrency-level')}`
    : describeLevel(patient)
}

function describeLevel(patient: Patient): string {
  const slots = patient.facts.settings['concurrency-level']
  return `${quote(patient, 'concurrency-level')} gives an instance ${countOf(slots, 'request')} at a time`
}

function describeStartTime({ facts: { startSeconds = 0 } }: Patient): string | false {
  return startSeconds >= 1 && `The last start took ${Math.round(startSeconds)} s.`
}

function explainLimit(patient: Patient): Finding {
  const { settings, capacity: { growth } = {} } = patient.facts
  const isHeld = holdOf(patient) !== undefined
  const patience = isHeld ? WAY_OUT : adviseOnQueue(patient)?.remedy
  const slots = isHeld ? '' : `, and ${describeSlots(patient)}`
  if (patient.facts.isSingleGuessed) {
    const remedy = 'If several processes can safely share those files, allow more instances. The files stay kept.'
    return {
      cause: 'concurrency-level',
      reason: `Waiter chose single-instance, because the application keeps a database or a store. That allows only one instance${slots}.`,
      ...changing(patient, 'single-instance', 'false', remedy),
    }
  }
  if (settings['single-instance'] === true)
    return {
      cause: 'concurrency-level',
      reason: `single-instance allows only one instance${slots}.`,
      ...raiseConcurrency(patient, sentences('Make requests faster.', patience)),
    }
  const doubt =
    patient.facts.autoTune === 'on'
      ? 'Waiter then finds out whether further instances help.'
      : 'That helps only if the instances share no bottleneck, such as a database.'
  const raise = growth?.hasHelped ? 'Raise max-instances.' : `Try a higher max-instances. ${doubt}`
  const remedy = sentences(raise, !isLevelLearned(patient) && RAISE_CONCURRENCY, patience)
  return {
    cause: 'max-instances',
    reason: sentences(
      `The service has reached ${quote(patient, 'max-instances')}${slots}.`,
      growth && describeGrowth(growth),
    ),
    ...changing(patient, 'max-instances', Math.min(INSTANCES_MAX, 2 * settings['max-instances']), remedy),
  }
}

function explainLag(patient: Patient): Finding {
  const { waiting, facts } = patient
  const reason = sentences(
    `Requests come faster than instances start, and ${describeSlots(patient)}.`,
    describeStartTime(patient),
    describeScaling(patient),
  )
  const forBursts = facts.capacity?.growth?.hasHelped
    ? 'To have instances ready for bursts, raise min-instances.'
    : 'If more instances help, min-instances keeps them ready for bursts.'
  // Requests that wait beside free slots are held by Waiter, even if the leader gives no evidence.
  const keepReady = waiting > 0 && isLevelLearned(patient) ? WAY_OUT : forBursts
  const queue = adviseOnQueue(patient, sentences(!isLevelLearned(patient) && RAISE_CONCURRENCY, keepReady))
  return { reason, ...(queue ?? { cause: 'concurrency-level', ...raiseConcurrency(patient, keepReady) }) }
}

/** Suggests twice the slots at most, because the length of a queue does not say how many requests an instance can serve. */
function raiseConcurrency(patient: Patient, more: string): Pick<Finding, 'remedy' | 'command'> {
  if (isLevelLearned(patient)) return { remedy: more, command: null }
  const level = Math.min(CONCURRENCY_MAX, 2 * patient.facts.settings['concurrency-level'])
  return changing(patient, 'concurrency-level', level, sentences(RAISE_CONCURRENCY, more))
}

/** Names the setting of the queue that has turned waiting into errors. @param more further advice */
function adviseOnQueue(patient: Patient, more?: string): Omit<Finding, 'reason'> | undefined {
  const { failures, settings } = patient.facts
  const { 'queue-timeout': late = 0, 'client-queue-timeout': hasty = 0, 'queue-full': full = 0 } = failures
  const most = Math.max(late, hasty, full)
  if (most === 0) return undefined
  if (most === full) {
    const cause = 'max-queue-length'
    const remedy = sentences('To let more requests wait, raise max-queue-length.', more)
    return { cause, ...changing(patient, cause, Math.max(QUEUE_LENGTH_SUGGESTED_MIN, 2 * settings[cause]), remedy) }
  }
  if (most === hasty) {
    const remedy = 'To wait longer, clients must raise x-waiter-queue-timeout, x-waiter-total-timeout or grpc-timeout.'
    return { cause: 'client-timeout', remedy: sentences(remedy, more), command: null }
  }
  const cause = 'queue-timeout-ms'
  const doubledMs = 2 * (patient.context?.timeouts[cause] ?? 0)
  const timeoutMs = Math.min(TIMEOUT_MS_MAX, Math.max(QUEUE_TIMEOUT_MS_SUGGESTED_MIN, doubledMs))
  const remedy = sentences('To let requests wait longer, raise queue-timeout-ms.', more)
  return { cause, ...changing(patient, cause, timeoutMs, remedy) }
}

/** Explains a first instance that is not healthy yet, or that came too late for some requests. */
export function explainColdStart(patient: Patient, queueing: Queueing): Trouble | undefined {
  const { healthy, wanted, waiting, facts } = patient
  const { start, isStartLong = false } = healthy === 0 ? facts : { start: undefined }
  const { text, hasManyErrors, weight } = queueing
  const hasLosses = text !== '' && weight > waiting
  const isEndless = facts.settings['grace-period-secs'] === 0
  const isUrgent = hasManyErrors || (isStartLong && (waiting > 0 || isEndless))
  const endless =
    isEndless && healthy === 0 && `With ${quote(patient, 'grace-period-secs')}, Waiter never gives up a start.`
  if (start?.advice) {
    const finding = explainFault(start, patient)
    const effects = isUrgent && sentences(endless, text)
    return { ...finding, reason: sentences(finding.reason, effects), isUrgent, weight }
  }
  if (isStartLong && (start !== undefined || !hasLosses))
    return {
      cause: 'slow-start',
      reason: sentences('The start takes long.', start?.text, endless, text),
      remedy:
        'Check that the command starts a server on the port in $PORT, and read what it waits for. If it is only slow, always-on or standby (scaling.standby-mem) avoids cold starts.',
      command: logsCommand(patient),
      isUrgent,
      weight,
    }
  if (!hasLosses) return undefined
  const isStarting = healthy === 0 && wanted > 0
  const remedy = 'To avoid cold starts, set always-on, or ask an operator for standby (scaling.standby-mem).'
  return {
    reason: sentences(
      isStarting ? 'The first instance is starting.' : 'Requests had to wait for a cold start.',
      start?.text,
      describeStartTime(patient),
      isStarting && endless,
      text,
    ),
    ...(adviseOnQueue(patient, remedy) ?? { cause: 'slow-start', ...changing(patient, 'always-on', 'true', remedy) }),
    isUrgent,
    weight,
  }
}

/** Explains requests that wait for the instance of their session, or have done so in vain. */
export function explainSessions(patient: Patient): Trouble | undefined {
  const { sessionWaiting: waiting = 0, failures } = patient.facts
  const { 'session-wait': lost = 0 } = failures
  const total = Math.max(lost, patient.recent?.requests ?? 0)
  if (waiting === 0 && !areNotable(lost, total)) return undefined
  const slots = patient.facts.settings['concurrency-level']
  const remedy = 'Raise concurrency-level to the number of requests that the sessions of an instance have open at once.'
  return {
    cause: 'affinity',
    reason: sentences(
      `With affinity, a request can use only the instance of its session, and ${describeLevel(patient)}.`,
      waiting > 0 && `${countOf(waiting, 'request')} ${waiting === 1 ? 'waits' : 'wait'} for a busy instance.`,
      lost > 0 && `In the last minute, ${lost} waited in vain.`,
    ),
    ...changing(
      patient,
      'concurrency-level',
      Math.min(CONCURRENCY_MAX, Math.max(2 * slots, slots + waiting)),
      `${remedy} More instances do not help.`,
    ),
    isUrgent: areMany(lost, total),
    weight: lost + waiting,
  }
}

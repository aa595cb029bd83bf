import { countOf } from '@waiter/base'
import { explainCapacity, withAutoTune } from './capacity-troubles.ts'
import type { ServiceCondition, TokenContext } from './facts.ts'
import { explainFault, isLackOfRoom } from './faults.ts'
import {
  examineQueue,
  explainColdStart,
  explainFullInstances,
  explainSessions,
  type Queueing,
  withQueueing,
} from './queue-troubles.ts'
import { explainResponses } from './response-troubles.ts'
import { explainSplitSessions } from './split-sessions.ts'
import { areMany, type Finding, logsCommand, type Patient, sentences, type Trouble } from './trouble.ts'

/** Finds the causes for which the requests of one service wait or fail, the most important first. */
export function findTroubles(service: ServiceCondition, context?: TokenContext): readonly Trouble[] {
  const patient = { ...service, context }
  const { facts } = patient
  const queueing = examineQueue(patient)
  const losses = [explainLostHosts(patient), explainCrash(patient), explainUnhealthy(patient)].filter(
    one => one !== undefined,
  )
  const supply = explainSupply(patient, queueing, losses)
  const troubles = [
    ...supply,
    explainRouters(patient, queueing),
    explainSessions(patient),
    explainSick(patient),
    explainSplitSessions(patient),
    ...explainResponses(patient, facts.crash === undefined ? [] : ['broken', 'connect']),
    explainLostPlatform(patient),
  ].filter(one => one !== undefined)
  troubles.sort((a, b) => Number(b.isUrgent) - Number(a.isUrgent) || b.weight - a.weight)
  const held = queueing.hold && supply.find(one => one !== undefined && !losses.includes(one))
  return held === undefined ? troubles : putFirst(held, troubles)
}

/** A row shows only the first trouble, so that one also tells of the trouble that it has displaced. */
function putFirst(held: Trouble, troubles: readonly Trouble[]): readonly Trouble[] {
  const [displaced] = troubles
  if (displaced === undefined || displaced === held) return troubles
  const reason = sentences(held.reason, displaced.isUrgent && displaced.reason)
  return [{ ...held, reason, isUrgent: displaced.isUrgent }, ...troubles.filter(one => one !== held)]
}

/** Gives the queue's effects to the one cause that explains them best, and returns it with the losses of instances. */
function explainSupply(
  patient: Patient,
  queueing: Queueing,
  losses: readonly Trouble[],
): readonly (Trouble | undefined)[] {
  const { obstacle, isHopeless, isQueueStanding } = patient.facts
  const { supply, text, weight, hasManyErrors, isLasting } = queueing
  const withEffects = (trouble: Trouble): Trouble =>
    withQueueing({ ...trouble, weight: trouble.weight + weight }, patient, queueing)
  // Room for further instances would be of no use to a service that they do not help.
  const lack = obstacle ?? supply.obstacle
  const isFull = supply.healthy > 0 && lack !== undefined && isLackOfRoom(lack)
  const tuned = (finding: Finding): Finding => (isFull ? withAutoTune(patient, finding, isLasting) : finding)
  const capacity = isFull ? explainCapacity(patient) : undefined
  if (capacity !== undefined)
    return [
      withEffects({ ...tuned(capacity), isUrgent: hasManyErrors || isQueueStanding === true, weight: 0 }),
      ...losses,
    ]
  if (obstacle !== undefined) {
    const finding = explainFault(obstacle, patient)
    if (isHopeless) return [{ ...finding, isUrgent: true, weight: Number.MAX_SAFE_INTEGER }, ...losses]
    return [withEffects({ ...tuned(finding), isUrgent: true, weight: 0 }), ...losses]
  }
  if (supply.obstacle !== undefined) {
    const finding = explainFault(supply.obstacle, patient)
    const reason = `${text} The cause has passed. ${finding.reason}`
    return [{ ...finding, reason, isUrgent: hasManyErrors, hasPassed: true, weight }, ...losses]
  }
  if (supply.healthy > 0) return [...losses, explainFullInstances(patient, queueing)]
  const [loss, ...others] = losses
  if (loss === undefined) return [explainColdStart(patient, queueing)]
  // The replacement of a lost instance may have a fault of its own.
  const start = patient.facts.start?.advice ? explainColdStart(patient, queueing) : undefined
  return start === undefined ? [withEffects(loss), ...others] : [start, ...losses]
}

function explainRouters({ facts }: Patient, { weight, hasManyErrors }: Queueing): Trouble | undefined {
  if (facts.routerLagMs === undefined) return undefined
  return {
    cause: 'routers',
    reason: `Waiter's routers cannot keep up: they read requests and answers at least ${facts.routerLagMs} ms late.`,
    remedy: 'An administrator must give the routers more CPU, or add routers.',
    command: null,
    isUrgent: hasManyErrors || facts.isQueueStanding === true,
    // The lag explains the queue, so it comes before the findings that blame the service's settings.
    weight: weight + 1,
  }
}

function explainCrash(patient: Patient): Trouble | undefined {
  const { crash, failures } = patient.facts
  if (crash === undefined) return undefined
  const finding = explainFault(crash, patient)
  const broken = (failures.broken ?? 0) + (failures.connect ?? 0)
  const effects = broken > 0 && `In the last minute, ${countOf(broken, 'request')} broke off.`
  // A crash that still breaks requests comes before the queue that it causes.
  const weight = broken > 0 ? (patient.recent?.requests ?? 0) + patient.waiting : 0
  return { ...finding, reason: sentences(finding.reason, effects), isUrgent: true, weight }
}

function explainUnhealthy(patient: Patient): Trouble | undefined {
  const { unhealthy, settings } = patient.facts
  if (unhealthy === undefined) return undefined
  const { count, text } = unhealthy
  const fate =
    settings['grace-period-secs'] === 0
      ? 'With grace-period-secs 0, Waiter does not replace such an instance, but waiter restart does.'
      : 'Waiter replaces such an instance after health-check-max-consecutive-failures.'
  return {
    cause: 'health-check',
    reason: `Health checks have begun to fail on ${countOf(count, 'instance')}: ${text}`,
    remedy: `Read what the application wrote, and check what its health page depends on. ${fate}`,
    command: logsCommand(patient),
    isUrgent: true,
    weight: 0,
  }
}

function explainSick(patient: Patient): Trouble | undefined {
  const { facts, recent } = patient
  if (facts.sick === undefined) return undefined
  const { evidence, isReplaced } = facts.sick
  const fate = isReplaced
    ? 'Waiter has taken it out.'
    : 'It is the last choice for requests. Waiter replaces it later, because it is new or another one was just replaced.'
  const { errors = 0, requests = 0 } = recent ?? {}
  return {
    cause: 'sick-instance',
    reason: sentences(evidence, fate),
    remedy: 'Read what that instance wrote. It may have lost a connection that it does not open again.',
    command: logsCommand(patient),
    isUrgent: !isReplaced || areMany(errors, requests),
    // It explains the errors, so it comes before the findings that only count them.
    weight: errors + 1,
  }
}

function explainLostHosts({ facts: { lostHosts = [] } }: Patient): Trouble | undefined {
  if (lostHosts.length === 0) return undefined
  return {
    cause: 'host-unreachable',
    reason: `Instances run on ${countOf(lostHosts.length, 'unreachable host')} (${lostHosts.join(', ')}).`,
    remedy: 'An administrator must bring the host back, or remove it. Waiter replaces its instances where it may.',
    command: 'waiter cluster members',
    isUrgent: true,
    weight: 0,
  }
}

function explainLostPlatform(patient: Patient): Trouble | undefined {
  const { lostPlatform, obstacle } = patient.facts
  if (lostPlatform === undefined || obstacle !== undefined) return undefined
  const isAsleep = patient.healthy === 0 && patient.waiting === 0
  const effect = isAsleep
    ? 'A request would have to wait until it is back.'
    : 'Running instances serve, but none can start or stop.'
  const text = `Platform ${lostPlatform} is unreachable. ${effect}`
  return {
    ...explainFault({ kind: 'platform-unreachable', text }, patient),
    isUrgent: !isAsleep,
    weight: patient.waiting + 1,
  }
}

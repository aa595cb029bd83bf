import { areMany, commandOn, type Finding, logsCommand, sentences, type Trouble } from '../diagnosis/trouble.ts'
import { deploymentOf } from './deployment.ts'
import type { ServiceStatus } from './service-status.ts'
import type { TokenStanding, VersionStanding } from './token-standing.ts'
import { troublesOf, troublesOfVersion } from './version-troubles.ts'

/** The verdict on a token or a service that the command, the API and the page show. */
export interface Diagnosis {
  /** The reason of the first finding, or a plain sentence if there is none. */
  readonly reason: string
  /** The causes of trouble, the most important first. */
  readonly findings: readonly Finding[]
  readonly needsAttention: boolean
  /** True if the state is `running`, but many requests fail. */
  readonly isDegraded: boolean
}

/** Says why the requests of a token, or of a service without one, wait or fail, and what changes that. */
export function diagnose(subject: TokenStanding | ServiceStatus): Diagnosis {
  if (!('token' in subject)) return conclude(troublesOf(subject), subject.reason, [subject])
  const { latest, chosen, predecessor, percent, obstacle } = subject
  if (obstacle !== undefined)
    return { reason: obstacle.reason, findings: [obstacle], needsAttention: false, isDegraded: false }
  const partner = percent < 100 && chosen === latest && predecessor?.isHealthy ? predecessor : undefined
  const troubles = partner === undefined ? troublesOfRollout(subject) : troublesOfSplit(subject, partner)
  const serving = [chosen, partner].flatMap(version => version?.service ?? [])
  return conclude(troubles, describeCalmToken(subject, partner), serving)
}

/** @param serving the services that get the requests, beginning with the one whose state is shown */
function conclude(troubles: readonly Trouble[], calm: string, serving: readonly ServiceStatus[]): Diagnosis {
  // A cause that has passed must not hide a withdrawal, which lasts.
  const isWithdrawn = troubles.some(({ cause }) => cause === 'withdrawn')
  const rank = ({ isUrgent, hasPassed }: Trouble): number => Number(isUrgent && !(hasPassed && isWithdrawn))
  const ordered = troubles.toSorted((a, b) => rank(b) - rank(a))
  const sum = (key: 'errors' | 'requests'): number => serving.reduce((all, one) => all + (one.recent?.[key] ?? 0), 0)
  return {
    reason: ordered[0]?.reason ?? calm,
    findings: ordered.map(({ cause, reason, remedy, command }) => ({ cause, reason, remedy, command })),
    needsAttention: ordered[0]?.isUrgent === true,
    isDegraded: serving[0]?.state === 'running' && areMany(sum('errors'), sum('requests')),
  }
}

/** Names two versions of a token. They share their `version` after an update that changed only other keys. */
function namesOf({ record }: VersionStanding, older: VersionStanding): readonly [newer: string, older: string] {
  return record.version === older.record.version
    ? [`the latest update of version ${record.version}`, 'the earlier settings']
    : [`version ${record.version}`, `version ${older.record.version}`]
}

function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

function describeCalmToken(standing: TokenStanding, partner: VersionStanding | undefined): string {
  const { latest, chosen, percent } = standing
  if (chosen !== latest) return sentences(describePending(standing), deploymentOf(standing).reason)
  const own = chosen.service?.reason ?? 'The next request starts it.'
  if (partner === undefined) return own
  const [newer, older] = namesOf(latest, partner)
  return `${capitalize(newer)} gets ${percent} % of the requests, ${older} the rest. ${own}`
}

function describePending({ latest, chosen }: TokenStanding): string {
  const [newer, older] = namesOf(latest, chosen)
  return `Requests go to ${older}, because ${newer} does not serve yet.`
}

function troublesOfRollout(standing: TokenStanding): readonly Trouble[] {
  const { latest, chosen } = standing
  const own = troublesOfVersion(standing, chosen)
  const withdrawal = latest.withdrawal === undefined ? [] : [explainWithdrawal(standing, latest.withdrawal)]
  if (chosen.serviceId === latest.serviceId) return [...own, ...withdrawal]
  const [, older] = namesOf(latest, chosen)
  const serving = own.map(one => ({ ...one, reason: `Requests go to ${older}. ${one.reason}` }))
  if (withdrawal.length > 0) return [...serving, ...withdrawal]
  const lead = describePending(standing)
  return [...serving, ...troublesOfVersion(standing, latest).map(one => ({ ...one, reason: `${lead} ${one.reason}` }))]
}

function explainWithdrawal(standing: TokenStanding, why: string): Trouble {
  const { token, record, latest, chosen } = standing
  const [newer, older] = namesOf(latest, chosen)
  const lead =
    chosen.serviceId === latest.serviceId
      ? `Version ${record.version} was withdrawn.`
      : `Requests go to ${older}, because ${newer} was withdrawn.`
  const [fault] = troublesOfVersion(standing, latest)
  const retry = commandOn('retry', token)
  const choices =
    record['kubernetes-object'] === undefined &&
    sentences(
      !fault?.remedy?.includes(retry) && `To try it again as it is: ${retry}.`,
      `To give it up: ${commandOn('rollback', token)}.`,
    )
  // The withdrawal quotes a failed start, but does not know why serving instances have ended or requests have failed.
  const isQuoted = fault === undefined || why.includes(fault.reason.replace(/\.$/, ''))
  return {
    cause: 'withdrawn',
    reason: sentences(lead, why.endsWith('.') ? why : `${why}.`, !isQuoted && fault.reason),
    remedy: sentences(fault?.remedy ?? 'Read what it wrote, and deploy a corrected version.', choices),
    // A version whose instances could not even be launched has no log.
    command: fault === undefined ? logsCommand({ id: token, context: undefined }) : fault.command,
    isUrgent: true,
    weight: 0,
  }
}

function troublesOfSplit(standing: TokenStanding, partner: VersionStanding): readonly Trouble[] {
  const { token, latest, percent } = standing
  const [newer, older] = namesOf(latest, partner)
  const troublesOfSide = (version: VersionStanding, name: string, share: number, way: string): readonly Trouble[] =>
    troublesOfVersion(standing, version).map(one => ({
      ...one,
      reason: `The traffic-split gives ${share} % of the requests to ${name}, which has trouble. ${one.reason}`,
      remedy: sentences(one.remedy, way),
    }))
  return [
    ...troublesOfSide(latest, newer, percent, `To give all requests to ${older}: ${commandOn('rollback', token)}.`),
    ...troublesOfSide(partner, older, 100 - percent, `To give all requests to ${newer}, remove traffic-split.`),
  ].sort((a, b) => b.weight - a.weight)
}

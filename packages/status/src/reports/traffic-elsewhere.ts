import { countOf } from '@waiter/base'
import { formatIsoTime } from '@waiter/services'
import { commandOn } from '../diagnosis/trouble.ts'
import type { ServiceDetails } from './service-status.ts'
import type { TokenStanding } from './token-standing.ts'

/** Says how much traffic stays on other versions although the latest one serves, and what ends that. */
export function describeTrafficElsewhere(standing: TokenStanding, details: readonly ServiceDetails[]): string[] {
  const { token, record, latest, chosen, predecessor, percent, versions } = standing
  if (chosen !== latest || !latest.isHealthy) return []
  const partner = percent < 100 ? (predecessor ?? versions.find(one => isOther(standing, one))) : undefined
  const nameOf = (version: string | undefined): string =>
    version === record.version ? `the earlier settings of version ${version}` : `version ${version}`
  const notes: string[] = []
  let isSplit = false
  if (partner !== undefined)
    notes.push(
      `Only ${percent} % of the requests go to the new version. The traffic-split gives ${100 - percent} % to ` +
        `${nameOf(partner.record.version)}. To end it: ${commandOn('update', token, '--traffic-split.percent 100')}`,
    )
  for (const { status, remains } of details) {
    if (status.id === latest.serviceId || status.id === partner?.serviceId || remains === undefined) continue
    const version = versions.find(({ serviceId }) => serviceId === status.id)
    // Routers look for sessions only in the versions of the history that have the same `affinity`.
    const sessions = version && version.record.affinity === record.affinity ? remains.sessions : undefined
    const lead = describeRemains(sessions, status.running, nameOf(status.version))
    const limit = `at the latest at ${formatIsoTime(remains.endsAtMs)}`
    if (lead === undefined) continue
    notes.push(`${lead}, ${limit}. To end that now: ${commandOn('kill', status.id)}`)
    isSplit ||= status.running > 0
  }
  return isSplit && wantsOneInstance(record) ? [...notes, describeSplit(token)] : notes
}

/** With `single-instance`, the old instance ends before the new one starts. */
function wantsOneInstance(record: TokenStanding['record']): boolean {
  return record['max-instances'] === 1 && record['single-instance'] !== true && record['traffic-split'] === undefined
}

function describeSplit(token: string): string {
  return (
    'max-instances: 1 holds for each version, so old and new clients are now on different instances. If they must ' +
    'reach each other, as in a chat, let each deployment close the old sockets and stop the old instance first: ' +
    commandOn('update', token, '--single-instance true')
  )
}

function isOther({ latest }: TokenStanding, { serviceId, withdrawal }: TokenStanding['latest']): boolean {
  return serviceId !== undefined && serviceId !== latest.serviceId && withdrawal === undefined
}

function describeRemains(
  sessions: NonNullable<ServiceDetails['remains']>['sessions'],
  running: number,
  name: string,
): string | undefined {
  const open = running === 1 ? '1 open request or stream' : `${running} open requests or streams`
  if (sessions === undefined)
    return running > 0
      ? `There ${running === 1 ? 'is' : 'are'} still ${open} at ${name}. That ends when the clients have finished`
      : undefined
  return (
    `Sessions stay on ${countOf(sessions.instances, 'instance')} of ${name}${running > 0 ? `, with ${open}` : ''}. ` +
    `That ends when they have been idle for ${sessions.idleSecs} s (session-idle-secs)`
  )
}

import { countOf, type Millis } from '@waiter/base'
import { changesOf, commitOf, formatIsoTime } from '@waiter/services'
import type { HistoryEntry, StatusRow, StatusState } from './answers.ts'
import { type Diagnosis, diagnose } from './diagnose.ts'
import type { ServiceStatus, StandbyStatus } from './service-status.ts'
import type { TokenStanding, VersionStanding } from './token-standing.ts'
import { notePinned } from './version-use.ts'

/** The length limit for reasons, because platform and maintenance messages can be long. */
export const REASON_CHARS_MAX = 500

export function rowOfService(service: ServiceStatus): StatusRow {
  return {
    name: service.id,
    kind: 'service',
    owner: service.user,
    ...verdictOf(diagnose(service)),
    'wanted-version': service.version,
    ...figuresOf(service, [service]),
  }
}

/** @param variants how many services run with this token for other users, or with other parameters */
export function rowOfToken(standing: TokenStanding, variants = 0): StatusRow {
  const { token, record, chosen, obstacle } = standing
  const services = [...new Set([...standing.services, ...standing.pinned])]
  const others = variants === 0 ? '' : ` Services for other users or parameters: ${variants}.`
  const retiring = findRetiring(standing)
  const figures = figuresOf(chosen.service, services)
  const beside = services.filter(service => service !== chosen.service && hasInstances(service))
  const instances = beside.reduce((sum, { healthy }) => sum + healthy, figures.instances)
  const wanted = beside.reduce((sum, one) => sum + one.wanted, figures['wanted-instances'])
  // The reason counts the instances of one version, and the figures count those of all.
  const total = services.filter(hasInstances).length > 1 ? describeTotal(instances, wanted) : ''
  const notes = retiring.map(one => {
    const subject =
      one.version === chosen.record.version ? 'Its earlier settings still have' : `Version ${one.version} still has`
    return ` ${subject} ${countOf(instancesOf(one), 'instance')}.`
  })
  return {
    name: token,
    kind: 'token',
    owner: record.owner,
    ...verdictOf(diagnose(standing), notes.join('') + total + notePinned(record, standing.pinned) + others),
    'wanted-version': record.version ?? null,
    ...figures,
    ...(figures.state === 'idle' && figures.since !== null && { since: timeOf(standing.lastServedMs) }),
    instances,
    'wanted-instances': wanted,
    ...(obstacle === undefined ? {} : { 'serving-version': null }),
    ...(standing.missingParameters && { 'missing-parameters': standing.missingParameters }),
  }
}

function describeTotal(healthy: number, wanted: number): string {
  const goal = wanted === healthy ? '' : `, and want ${wanted}`
  return ` All versions together have ${countOf(healthy, 'healthy instance')}${goal}.`
}

/** Returns the superseded versions that still have instances. The older side of a traffic split is not superseded. */
function findRetiring({ services, versions, chosen, predecessor, percent }: TokenStanding): readonly ServiceStatus[] {
  const partner = percent < 100 ? predecessor?.service : undefined
  const newer = versions.slice(0, versions.indexOf(chosen) + 1).map(({ service }) => service)
  return services.filter(service => !newer.includes(service) && service !== partner && hasInstances(service))
}

/** A failed attempt still wants an instance for a while, but never gets one. */
function hasInstances({ healthy, wanted, state }: ServiceStatus): boolean {
  return healthy > 0 || (wanted > 0 && state !== 'failing')
}

function instancesOf({ healthy, wanted }: ServiceStatus): number {
  return Math.max(healthy, wanted)
}

function verdictOf({ reason, findings: [first], needsAttention, isDegraded }: Diagnosis, notes = '') {
  return {
    'needs-attention': needsAttention || isDegraded,
    reason: oneLine(reason + notes),
    degraded: isDegraded,
    cause: first?.cause ?? null,
    remedy: first?.remedy ? oneLine(first.remedy) : null,
    command: first?.command ?? null,
  }
}

/** Computes a row's figures. Request counts cover all versions and tags; other figures cover only the serving version. */
function figuresOf(serving: ServiceStatus | undefined, all: readonly ServiceStatus[]) {
  const sum = (pick: (service: ServiceStatus) => number | undefined): number =>
    all.reduce((total, service) => total + (pick(service) ?? 0), 0)
  const isMeasured = all.every(({ recent }) => recent !== null)
  const delay = serving?.recent?.delay
  return {
    state: serving?.state ?? 'idle',
    since: timeOf(serving?.sinceMs),
    'serving-version': serving !== undefined && serving.healthy > 0 ? serving.version : null,
    'service-id': serving === undefined || serving.state === 'idle' ? null : serving.id,
    instances: serving?.healthy ?? 0,
    'wanted-instances': serving?.wanted ?? 0,
    'running-requests': sum(({ running }) => running),
    'waiting-requests': sum(({ waiting }) => waiting),
    requests: isMeasured ? sum(({ recent }) => recent?.requests) : null,
    errors: isMeasured ? sum(({ recent }) => recent?.errors) : null,
    'median-latency-ms': serving?.recent?.medianMs ?? null,
    ...(delay && { 'median-delay-ms': delay.medianMs, 'p99-delay-ms': delay.p99Ms }),
    'last-request': timeOf(Math.max(0, ...all.map(({ lastRequestMs }) => lastRequestMs))),
    ...(serving?.standby && { standby: standbyOf(serving.standby) }),
  }
}

function standbyOf({ sinceMs, place, memMb, cpus }: StandbyStatus): NonNullable<StatusRow['standby']> {
  return { since: formatIsoTime(Math.round(sinceMs)), place, mem: memMb, cpus }
}

/** The token's writes with their outcomes, newest first. */
export function historyOf({
  versions,
  latest,
  chosen,
  predecessor,
  percent,
  obstacle,
}: TokenStanding): readonly HistoryEntry[] {
  const stateOf = (version: VersionStanding): HistoryEntry['state'] => {
    if (version.withdrawal !== undefined) return 'withdrawn'
    const getsRequests = version === chosen || (version === predecessor && percent < 100)
    if (getsRequests && version.isHealthy && obstacle === undefined) return 'serving'
    return version === latest || version === chosen ? 'current' : 'superseded'
  }
  return versions.map(version => ({
    etag: version.etag,
    version: version.record.version ?? null,
    time: timeOf(version.record['last-update-time']),
    user: version.record['last-update-user'] ?? null,
    ...(commitOf(version.record) && { commit: commitOf(version.record) }),
    state: stateOf(version),
    reason: version.withdrawal ?? null,
    changes: changesOf(version.record),
  }))
}

const RANKS: Readonly<Record<StatusState, number>> = { failing: 0, starting: 1, running: 2, idle: 3 }

/** Sorts rows that need attention first, then by state, then by name. */
export function compareRows(a: StatusRow, b: StatusRow): number {
  const byName = a.name < b.name ? -1 : Number(a.name > b.name)
  return Number(b['needs-attention']) - Number(a['needs-attention']) || RANKS[a.state] - RANKS[b.state] || byName
}

function timeOf(ms: Millis | null | undefined): string | null {
  return ms ? formatIsoTime(Math.round(ms)) : null
}

function oneLine(text: string): string {
  const line = text.replaceAll(/[\r\n]+/g, ' ')
  return line.length <= REASON_CHARS_MAX ? line : `${line.slice(0, REASON_CHARS_MAX - 1)}…`
}

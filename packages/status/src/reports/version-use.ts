import { countOf, type Millis } from '@waiter/base'
import {
  formatIsoTime,
  keptWritesOf,
  listKnownVersions,
  type TokenRecord,
  tagsOf,
  tokenEtag,
  versionIdOf,
} from '@waiter/services'
import { type Caller, callersOfVersion, type UseRecord } from '@waiter/services/use'
import type { VersionStatus, VersionUse } from './answers.ts'
import type { ServiceStatus } from './service-status.ts'

/** What is known about the requests to a token's versions. */
export interface UseFacts {
  readonly token: string
  readonly record: TokenRecord
  readonly use: UseRecord
  /** The token's ordinary and pinned services, as far as the leader knows them. */
  readonly services: readonly ServiceStatus[]
  readonly showsCallers: boolean
}

/** Lists all versions of a token, newest first. */
export function describeVersions(facts: UseFacts): readonly VersionStatus[] {
  return listKnownVersions(facts.record).map(({ id, write, tags, isLatest }) => {
    const services = servicesOfVersion(facts, id)
    return {
      id,
      version: write.version ?? null,
      tags: tags.map(({ name }) => name),
      latest: isLatest,
      instances: services.reduce((sum, { healthy }) => sum + healthy, 0),
      pinned: services
        .filter(({ pinned, state, needsAttention }) => pinned && (state !== 'idle' || needsAttention))
        .map(service => ({ 'service-id': service.id, state: service.state, reason: service.reason })),
      use: useOfVersion(facts, id),
    }
  })
}

/** The leader also knows the requests that have named no version, and those that no router has stored yet. */
export function useOfVersion(facts: UseFacts, id: string): VersionUse {
  const times = servicesOfVersion(facts, id).map(({ lastRequestMs }) => lastRequestMs)
  return describeUse(callersOfVersion(facts.use, id), facts.showsCallers, Math.max(0, ...times))
}

export function describeUse(callers: readonly Caller[], showsCallers: boolean, knownMs: Millis = 0): VersionUse {
  const lastMs = Math.max(knownMs, callers[0]?.atMs ?? 0)
  const render = ({ user, address, agent, atMs }: Caller) => ({
    user: user || null,
    address,
    agent: agent || null,
    'last-request': formatIsoTime(Math.round(atMs)),
  })
  return {
    'last-request': lastMs === 0 ? null : formatIsoTime(Math.round(lastMs)),
    ...(showsCallers && { callers: callers.map(render) }),
  }
}

/** Returns a sentence for each pinned service that runs, each with a leading space. */
export function notePinned(record: TokenRecord, services: readonly ServiceStatus[]): string {
  const note = ({ pinned, state, healthy }: ServiceStatus): string => {
    if (pinned === undefined || state === 'idle') return ''
    const name = tagsOf(record).find(({ id }) => id === pinned.id)?.name ?? pinned.id
    return ` The pinned version ${name} ${state === 'running' ? `has ${countOf(healthy, 'instance')}` : `is ${state}`}.`
  }
  return services.map(note).sort().join('')
}

function servicesOfVersion({ token, record, services }: UseFacts, id: string): readonly ServiceStatus[] {
  const etags = keptWritesOf(record).flatMap(write => (versionIdOf(write) === id ? tokenEtag(write) : []))
  return services.filter(({ pinned, sources }) =>
    pinned === undefined
      ? sources.some(source => source.token === token && etags.includes(source.version))
      : pinned.id === id,
  )
}

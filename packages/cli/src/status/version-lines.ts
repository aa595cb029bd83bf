import { countOf } from '@waiter/base'
import type { VersionStatus, VersionUse } from '@waiter/status'
import { renderAge } from '../output/format.ts'
import { clip, wrap } from './text.ts'

const INDENT = '  '

/** Renders each version of a token with its instances, its last request and its callers. */
export function renderVersions(versions: readonly VersionStatus[], width: number, nowMs: number): readonly string[] {
  // The router's clock may be ahead of this machine's.
  const ageOf = (time: string): string => renderAge(time, Math.max(nowMs, Date.parse(time)))
  const describeCaller = (caller: NonNullable<VersionUse['callers']>[number]): string => {
    const who = caller.user === null ? caller.address : `${caller.user} at ${caller.address}`
    return `${ageOf(caller['last-request'])}: ${who}${caller.agent === null ? '' : `, ${caller.agent}`}`
  }
  return versions.flatMap(({ id, version, tags, latest, instances, pinned, use }) => {
    const names = [id, ...tags.map(tag => `tag ${tag}`), ...(latest ? ['latest'] : [])].join(', ')
    const last = use['last-request'] === null ? 'no known request' : `last request ${ageOf(use['last-request'])}`
    const troubles = pinned.filter(({ state }) => state !== 'running')
    return [
      ...wrap(INDENT, `Version ${version ?? '-'} (${names}): ${countOf(instances, 'instance')}, ${last}`, width),
      ...troubles.flatMap(one =>
        wrap(INDENT.repeat(2), `${one.reason} See: waiter explain ${one['service-id']}`, width),
      ),
      ...(use.callers ?? []).map(caller => clip(INDENT.repeat(2) + describeCaller(caller), width)),
    ]
  })
}

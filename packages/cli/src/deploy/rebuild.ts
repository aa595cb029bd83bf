import { REBUILT_AT } from '@waiter/applications'
import { findMemberLacking } from '@waiter/services'
import type { JsonObject } from '../documents/json-document.ts'
import type { Io } from '../io.ts'
import type { Plan } from './plan.ts'
import type { Target } from './target.ts'

/** The token keeps the mark, because the next deployment would otherwise return to the earlier build of the same files. */
export function markRebuild(io: Io, token: string, { build, start }: Plan): JsonObject {
  if (build !== undefined || 'dockerfile' in start) return { metadata: { [REBUILT_AT]: new Date().toISOString() } }
  io.err(`${token}: This folder has no build, so --rebuild has no effect.`)
  return {}
}

export function warnOfCachedLayers(
  { members, tell }: Pick<Target, 'members' | 'tell'>,
  { start }: Pick<Plan, 'start'>,
): void {
  const old = findMemberLacking(members, '0.5.0')
  if (old === undefined || !('dockerfile' in start)) return
  tell(
    `${old.nodeId} runs Waiter ${old.release}, which uses the cached layers of a Dockerfile in spite of --rebuild. Upgrade all hosts, and use --rebuild again.`,
  )
}

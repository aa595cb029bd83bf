import { WaiterError } from '@waiter/base'
import { findLanguage, needsNodeBeside } from '@waiter/services'
import type { JsonObject } from '../documents/json-document.ts'
import { objectOf } from '../http/waiter-api.ts'
import { ask } from '../status/status-api.ts'
import { describeUnsupportedNode } from './detect/node-support.ts'
import { CHOOSE_NODE_SCRIPT, readNodeRanges } from './detect/node-version.ts'
import { openSource } from './detect/open-source.ts'
import type { FolderTarget } from './publish.ts'

/**
 * Tells the user if the project's Node no longer gets security fixes. A cluster that cannot tell does not hold the
 * deployment up.
 *
 * @param description the token that is about to be written
 */
export async function warnOfUnsupportedNode(
  { api, project, plan, tell }: FolderTarget,
  description: JsonObject,
  nowMs: number,
): Promise<void> {
  const commands = [plan.build, 'cmd' in plan.start ? plan.start.cmd : undefined]
  // With `$WAITER_NODE` or a PATH of its own, the user has chosen a Node that the hosts' answer says nothing about.
  const script = commands.filter(command => !command?.includes('WAITER_NODE')).join('\n')
  if ('PATH' in objectOf(description, 'env') || !(findLanguage(script) === 'node' || needsNodeBeside(script))) return
  const answer = await ask(api, 'POST /node-check', {}, { description }).catch(error => {
    if (!(error instanceof WaiterError)) throw error
  })
  const ranges = plan.files?.[CHOOSE_NODE_SCRIPT] === undefined ? [] : readNodeRanges(openSource(project))
  const notice = describeUnsupportedNode(ranges, answer?.hosts ?? [], nowMs)
  if (notice !== undefined) tell(notice)
}

import {
  CHOOSE_NODE_SCRIPT,
  choosePlan,
  chooseSupportedNode,
  describeUnsupportedNode,
  type Plan,
  readNodeRanges,
} from '@waiter/buildpack'
import { findLanguage, needsNodeBeside } from '@waiter/services'
import { objectOf } from '../../http/waiter-api.ts'
import { ask } from '../../status/status-api.ts'
import type { FolderDeployment } from '../deployment.ts'
import { openSource } from '../folder/open-source.ts'
import { withRetries } from '../retry.ts'

/**
 * Gives a project Waiter's Node if the host's no longer gets security fixes. The choice becomes a part of the release,
 * so the build and the server use the same Node, and a stored release keeps its own.
 */
export async function fitToSupportedNode(target: FolderDeployment, nowMs: number): Promise<Plan> {
  const { api, project, plan, tell, hints, draft: description } = target
  const commands = [plan.build, 'cmd' in plan.start ? plan.start.cmd : undefined]
  // With `$WAITER_NODE` or a PATH of its own, the user has chosen a Node that the hosts' answer says nothing about.
  const script = commands.filter(command => !command?.includes('WAITER_NODE')).join('\n')
  if ('PATH' in objectOf(description, 'env') || !(findLanguage(script) === 'node' || needsNodeBeside(script)))
    return plan
  const { hosts } = await withRetries(tell, () => ask(api, 'POST /node-check', {}, { description }))
  const source = openSource(project)
  const ranges = plan.files?.[CHOOSE_NODE_SCRIPT] === undefined ? [] : readNodeRanges(source)
  // An uploaded native module may load only in the Node for which it was compiled.
  const hasNativeModule = source.paths.some(path => path.endsWith('.node'))
  const preferredNode = hasNativeModule ? undefined : chooseSupportedNode(ranges, hosts, nowMs)
  if (preferredNode === undefined) {
    const notice = describeUnsupportedNode(ranges, hosts, nowMs)
    if (notice !== undefined) hints.tell(notice)
    return plan
  }
  hints.tell(`The project gets Waiter's Node ${preferredNode}, because that of a host no longer gets security fixes.`)
  const fitted = choosePlan(project, { ...source, preferredNode })
  const major = Math.min(...hosts.map(host => Number.parseInt(host['host-version'], 10)))
  const advice = `If a package does not work with Node ${preferredNode}, name another version in package.json, such as: "engines": { "node": "${major}.x" }`
  return { ...fitted, buildAdvice: [...(fitted.buildAdvice ?? []), advice] }
}

import { Refusal } from '../http.ts'
import type { Call, FrameworkInfo, TaskInfo } from '../messages.ts'
import type { Offer } from './allocator.ts'
import { contains, toAmounts, toResources } from './amounts.ts'

const TASK_FIELDS = [
  'name',
  'task_id.value',
  'agent_id.value',
  'resources?.name',
  'resources?.type',
  'container?.type',
  'command?.environment?.variables?.name',
  'kill_policy?.grace_period?.nanoseconds',
]

/**
 * The required fields of each call's message. A path segment with `?` is optional. Null means that the call needs no
 * message.
 */
const REQUIRED: Readonly<Record<string, readonly string[] | null>> = {
  SUBSCRIBE: ['framework_info.user', 'framework_info.name'],
  ACCEPT: ['offer_ids?.value', ...TASK_FIELDS.map(field => `operations?.launch?.task_infos?.${field}`)],
  DECLINE: ['offer_ids?.value'],
  ACCEPT_INVERSE_OFFERS: ['inverse_offer_ids?.value'],
  KILL: ['task_id.value', 'agent_id?.value'],
  ACKNOWLEDGE: ['agent_id.value', 'task_id.value', 'uuid'],
  RECONCILE: ['tasks?.task_id.value', 'tasks?.agent_id?.value'],
  REVIVE: null,
  SUPPRESS: null,
  TEARDOWN: null,
}

/** Throws a 400 if the call is malformed. Unknown fields are ignored. */
export function validateCall(call: Call, principal: string | undefined): void {
  const required = REQUIRED[call.type]
  if (required === undefined) throw invalid("Expecting 'type' to be present")
  const message = call.type.toLowerCase()
  if (required !== null && !has(call, [message])) throw invalid(`Expecting '${message}' to be present`)
  const missing = required?.map(path => `${message}.${path}`).find(path => !has(call, path.split('.')))
  if (missing !== undefined)
    throw new Refusal(
      400,
      `Failed to convert JSON into Call protobuf: Missing required fields: ${missing.replaceAll('?', '')}`,
    )
  const info = call.subscribe?.framework_info
  if (info === undefined && call.framework_id === undefined) throw invalid("Expecting 'framework_id' to be present")
  if (info !== undefined && info.id?.value !== call.framework_id?.value)
    throw invalid("'framework_id' differs from 'subscribe.framework_info.id'")
  if (principal !== undefined && (info?.principal ?? principal) !== principal)
    throw invalid(`Authenticated principal '${principal}' does not match principal '${info?.principal}'`)
  if (call.acknowledge !== undefined && Buffer.from(call.acknowledge.uuid, 'base64').length !== 16)
    throw invalid('Not a valid UUID')
}

/** Returns the message of the ERROR event that rejects a well-formed subscription, or undefined if it is accepted. */
export function findFrameworkError(info: FrameworkInfo, before: FrameworkInfo | undefined): string | undefined {
  if (info.roles !== undefined && !info.capabilities?.some(({ type }) => type === 'MULTI_ROLE'))
    return "'FrameworkInfo.roles' must not be set when the framework is not MULTI_ROLE capable"
  const bad = info.roles?.find(role => /^$|^[-/]|\s|^\.\.?$/.test(role))
  if (bad !== undefined) return `'FrameworkInfo.roles' contains invalid role: '${bad}'`
  if (before !== undefined && before.principal !== info.principal)
    return "Changing framework's principal is not allowed."
  return undefined
}

/** Returns the message of the TASK_ERROR that rejects a task, or undefined if the task is valid. */
export function findTaskError(task: TaskInfo, { machine, role = '*', amounts }: Offer): string | undefined {
  const { task_id, agent_id, resources = [], command } = task
  if (!/^[^\x00-\x1f/\\]{1,255}$/.test(task_id.value)) return `'${task_id.value}' contains invalid characters`
  if (agent_id.value !== machine.agent.id) return `Task uses invalid agent ${agent_id.value}`
  if (resources.length === 0) return 'Task uses no resources'
  if (command === undefined)
    return 'Task should have at least one (but not both) of CommandInfo or ExecutorInfo present'
  if (resources.some(resource => resource.allocation_info?.role !== role))
    return 'Invalid task resources: The resources are not allocated to the role of the offer'
  if (contains(amounts, toAmounts(resources))) return undefined
  const available = JSON.stringify(toResources(amounts, role))
  return `Total resources ${JSON.stringify(resources)} required by task and its executor is more than available ${available}`
}

function has(value: unknown, path: readonly string[]): boolean {
  const [step, ...rest] = path
  if (step === undefined) return true
  if (Array.isArray(value)) return value.every(item => has(item, path))
  const next = (value as Record<string, unknown> | null)?.[step.replace('?', '')]
  return next === undefined || next === null ? step.endsWith('?') : has(next, rest)
}

function invalid(problem: string): Refusal {
  return new Refusal(400, `Failed to validate scheduler::Call: ${problem}`)
}

import { randomBytes } from 'node:crypto'
import type { InstanceFacts } from '@waiter/schedulers/driver'
import type { Offer, TaskName } from '../api/messages.ts'
import { fillAgentUrl, type Sandbox } from '../sandbox-files.ts'
import type { StoredTask } from '../state/framework-store.ts'

const DEFAULT_AGENT_PORT = 5051

/** Creates the stored record of a new task. Each launch attempt gets a new task id, so no id is launched twice. */
export function createStoredTask(
  { agent_id, hostname, url }: Offer,
  launch: Pick<StoredTask, 'serviceId' | 'frameworkId' | 'ports' | 'launchedAtMs'>,
): StoredTask {
  const host = url?.address.ip ?? hostname
  const agentUrl = fillAgentUrl(`http://{host}:${url?.address.port ?? DEFAULT_AGENT_PORT}`, host)
  const id = `${launch.serviceId}.${randomBytes(8).toString('hex')}`
  return { ...launch, id, agentId: agent_id.value, agentUrl, hostname, host }
}

/** Names a task's agent for users. An unusual port is included, because one machine may run several agents. */
export function describeAgent({ hostname, agentUrl }: StoredTask): string {
  const port = portOf(agentUrl)
  return `agent ${hostname}${port === DEFAULT_AGENT_PORT ? '' : `:${port}`}`
}

function portOf(agentUrl: string): number {
  return Number(agentUrl.slice(agentUrl.lastIndexOf(':') + 1))
}

export function nameOf({ id, agentId }: StoredTask): TaskName {
  return { task_id: { value: id }, agent_id: { value: agentId } }
}

/** How Waiter reaches the agents. */
export interface AgentAddressing {
  /** The URL of every agent, with `{host}` in place of its host name. */
  readonly agentUrl?: string | undefined
  /** Without `agentUrl`, agents are taken to use TLS if a master does. */
  readonly masters: readonly string[]
}

/**
 * Returns the URL at which Waiter reads a task's sandbox. It is computed on each use, so that it also follows the
 * present settings for tasks that an earlier leader has stored.
 */
export function locateAgent(
  task: Pick<StoredTask, 'agentUrl' | 'hostname'>,
  { agentUrl, masters }: AgentAddressing,
): string {
  if (agentUrl !== undefined) return fillAgentUrl(agentUrl, task.hostname)
  if (!masters.some(master => /^https:/i.test(master))) return task.agentUrl
  // Use the host name for HTTPS, because certificates are issued for names, not IP addresses.
  return fillAgentUrl(`https://{host}:${portOf(task.agentUrl)}`, task.hostname)
}

export function factsOf(task: StoredTask, addressing: AgentAddressing): InstanceFacts {
  const { id: instanceId, serviceId, host, startedAtMs = task.launchedAtMs, healthyAtMs = null } = task
  const [port = 0, ...extraPorts] = task.ports
  const extra = {
    'mesos/framework-id': task.frameworkId,
    'mesos/agent-id': task.agentId,
    'mesos/agent-url': locateAgent(task, addressing),
    'mesos/hostname': task.hostname,
  }
  return { instanceId, serviceId, host, port, extraPorts, startedAtMs, healthyAtMs, extra }
}

export function sandboxOf({ instanceId, host, extra }: InstanceFacts, addressing: AgentAddressing): Sandbox {
  const agentUrl = String(extra['mesos/agent-url'])
  const isAssumed = addressing.agentUrl === undefined && agentUrl.startsWith('https:')
  return {
    agentUrl,
    plainUrl: isAssumed ? fillAgentUrl(`http://{host}:${portOf(agentUrl)}`, host) : undefined,
    frameworkId: String(extra['mesos/framework-id']),
    taskId: instanceId,
  }
}

import { randomBytes } from 'node:crypto'
import type { InstanceFacts } from '@waiter/schedulers/driver'
import type { Offer, TaskName } from '../api/messages.ts'
import type { Sandbox } from '../sandbox-files.ts'
import type { StoredTask } from '../state/framework-store.ts'

const DEFAULT_AGENT_PORT = 5051

/** Creates the stored record of a new task. Each launch attempt gets a new task id, so no id is launched twice. */
export function createStoredTask(
  { agent_id, hostname, url }: Offer,
  launch: Pick<StoredTask, 'serviceId' | 'frameworkId' | 'ports' | 'launchedAtMs'>,
): StoredTask {
  const { scheme = 'http', address } = url ?? {}
  const host = address?.ip ?? hostname
  // Use the host name for HTTPS, because certificates are issued for names, not IP addresses.
  const agentHost = scheme === 'https' ? hostname : host
  const agentUrl = `${scheme}://${agentHost.includes(':') ? `[${agentHost}]` : agentHost}:${address?.port ?? DEFAULT_AGENT_PORT}`
  const id = `${launch.serviceId}.${randomBytes(8).toString('hex')}`
  return { ...launch, id, agentId: agent_id.value, agentUrl, hostname, host }
}

export function nameOf({ id, agentId }: StoredTask): TaskName {
  return { task_id: { value: id }, agent_id: { value: agentId } }
}

export function factsOf(task: StoredTask): InstanceFacts {
  const { id: instanceId, serviceId, host, startedAtMs = task.launchedAtMs, healthyAtMs = null } = task
  const [port = 0, ...extraPorts] = task.ports
  const extra = {
    'mesos/framework-id': task.frameworkId,
    'mesos/agent-id': task.agentId,
    'mesos/agent-url': task.agentUrl,
    'mesos/hostname': task.hostname,
  }
  return { instanceId, serviceId, host, port, extraPorts, startedAtMs, healthyAtMs, extra }
}

export function sandboxOf({ instanceId, extra }: InstanceFacts): Sandbox {
  return {
    agentUrl: String(extra['mesos/agent-url']),
    frameworkId: String(extra['mesos/framework-id']),
    taskId: instanceId,
  }
}

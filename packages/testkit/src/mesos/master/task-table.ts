import { isTerminal, type TaskInfo, type TaskName, type TaskStatus } from '../messages.ts'
import type { Faults } from './faults.ts'
import type { Framework } from './framework.ts'
import type { AgentLink, Machine } from './registry.ts'

interface MasterTask {
  readonly frameworkId: string
  readonly machine: Machine
  readonly info: TaskInfo
  /** The state of the latest update that the agent has sent. */
  state: string
  isKillPending?: boolean
}

/**
 * The task state that the master reports when asked about a task that it does not know. The key is the connection state
 * of the agent that the request names. Undefined means that the master sends no report.
 */
const STATE_OF_UNKNOWN: Readonly<Record<AgentLink, string | undefined>> = {
  connected: 'TASK_GONE',
  disconnected: 'TASK_GONE',
  unreachable: 'TASK_UNREACHABLE',
  unknown: 'TASK_UNKNOWN',
  recovered: undefined,
}

/** The tasks that one master knows. A new master learns them from the agents. */
export class TaskTable {
  readonly #tasks = new Map<string, MasterTask>()
  readonly #machines: readonly Machine[]
  readonly #frameworks: ReadonlyMap<string, Framework>
  readonly #faults: Faults

  constructor(machines: readonly Machine[], frameworks: ReadonlyMap<string, Framework>, faults: Faults) {
    this.#machines = machines
    this.#frameworks = frameworks
    this.#faults = faults
  }

  has(taskId: string): boolean {
    return this.#tasks.has(taskId)
  }

  /** Lists the tasks that have not ended, in the format of the operator API. */
  describe(): readonly object[] {
    return [...this.#tasks.values()]
      .filter(({ state }) => !isTerminal(state))
      .map(({ info: { name, task_id, agent_id }, frameworkId, state }) => {
        return { name, task_id, agent_id, state, framework_id: { value: frameworkId } }
      })
  }

  launch(framework: Framework, machine: Machine, info: TaskInfo): void {
    this.#tasks.set(info.task_id.value, { frameworkId: framework.id, machine, info, state: 'TASK_STAGING' })
    machine.agent.launch(framework.id, info)
  }

  forward(status: TaskStatus, frameworkId: string): void {
    const task = this.#tasks.get(status.task_id.value)
    if (task !== undefined) task.state = status.state
    const stream = this.#frameworks.get(frameworkId)?.stream
    stream?.send('UPDATE', { status })
    if (this.#faults.happens('duplicateUpdate')) stream?.send('UPDATE', { status })
  }

  acknowledge({ task_id, agent_id }: TaskName, uuid: string): void {
    const machine = this.#machines.find(({ agent }) => agent.id === agent_id?.value)
    if (machine?.link !== 'connected') return
    machine.agent.acknowledge(task_id.value, uuid)
    if (!machine.agent.tasks.has(task_id.value)) this.#tasks.delete(task_id.value)
  }

  /** Handles a KILL call. A kill policy in the call is ignored, because Mesos's command executor ignores it too. */
  kill(framework: Framework, name: TaskName): void {
    const task = this.#find(framework, name)
    if (task === undefined) this.reconcile(framework, [name])
    else if (task.machine.link !== 'connected') task.isKillPending = true
    else task.machine.agent.kill(name.task_id.value, { reportsKilling: framework.can('TASK_KILLING_STATE') })
  }

  reconcile(framework: Framework, names: readonly TaskName[]): void {
    const all = (): TaskName[] =>
      [...this.#tasks.values()].flatMap(it => (it.frameworkId === framework.id ? it.info : []))
    for (const name of names.length > 0 ? names : all()) {
      const task = this.#find(framework, name)
      const state = task?.state ?? STATE_OF_UNKNOWN[this.#linkOf(name)]
      const message = `Reconciliation: ${task === undefined ? 'Task is unknown' : 'Latest task state'}`
      if (state !== undefined) framework.tell(task?.info ?? name, { state, reason: 'REASON_RECONCILIATION', message })
    }
  }

  /**
   * Marks an agent's tasks unreachable. This includes ended tasks whose final update is unacknowledged, so their state
   * moves backwards. Pending kills are lost.
   */
  markUnreachable(machine: Machine): void {
    const unreachable_time = { nanoseconds: Date.now() * 1e6 }
    for (const [id, task] of this.#tasks) {
      if (task.machine !== machine) continue
      this.#tasks.delete(id)
      const change = { state: 'TASK_UNREACHABLE', reason: 'REASON_AGENT_REMOVED', unreachable_time }
      this.#frameworks.get(task.frameworkId)?.tell(task.info, change)
    }
  }

  /** Registers the tasks of an agent that has reconnected. Frameworks are notified only if it was unreachable. */
  readmit(machine: Machine, wasUnreachable: boolean): void {
    for (const [id, { frameworkId, info, state, updates }] of machine.agent.tasks) {
      if (this.#tasks.get(id)?.isKillPending) machine.agent.kill(id)
      this.#tasks.set(id, { frameworkId, machine, info, state: updates.pending[0]?.state ?? state })
      if (wasUnreachable) this.#frameworks.get(frameworkId)?.tell(info, { state, reason: 'REASON_AGENT_REREGISTERED' })
    }
  }

  #find(framework: Framework, { task_id }: TaskName): MasterTask | undefined {
    const task = this.#tasks.get(task_id.value)
    return task?.frameworkId === framework.id ? task : undefined
  }

  #linkOf({ agent_id }: TaskName): AgentLink {
    const isMeant = ({ agent, link }: Machine): boolean =>
      agent_id ? agent.id === agent_id.value : link === 'recovered'
    return this.#machines.find(isMeant)?.link ?? 'unknown'
  }
}

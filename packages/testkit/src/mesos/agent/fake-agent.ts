import { randomBytes, randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Clock } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { type Guard, startGuard } from '../../waiter/guard.ts'
import { authenticate, type Credentials, type Endpoint, listen, readCall, sendJson } from '../http.ts'
import { isTerminal, type TaskChange, type TaskInfo, type TaskStatus } from '../messages.ts'
import { TimerGroup } from '../timer-group.ts'
import { type Execution, execute, type Images, imageOf } from './executor.ts'
import { fetchUris } from './fetcher.ts'
import { answerFilesCall } from './files-api.ts'
import { UpdateStream } from './update-stream.ts'

const DEFAULT_GRACE_NS = 3e9

export interface FakeAgentOptions {
  readonly images?: Images | undefined
  readonly credentials?: Credentials | undefined
  readonly clock?: Clock | undefined
}

export interface AgentTask {
  readonly frameworkId: string
  readonly info: TaskInfo
  readonly updates: UpdateStream
  /** The task's latest state on the agent. The framework may not have received the status update yet. */
  state: string
  execution?: Execution
  /** The final status to report. It is set when the agent stops the task. */
  verdict?: TaskChange
}

/** A Mesos agent that runs tasks as local processes and serves their sandboxes. It needs no master. */
export class FakeAgent implements AsyncDisposable {
  readonly id: string = `${randomUUID()}-S0`
  readonly endpoint: Endpoint
  /** The tasks by id. A task is kept until its last update is acknowledged. */
  readonly tasks: Map<string, AgentTask> = new Map()
  /** Receives the status updates. Each must be acknowledged before the task's next one is sent. */
  onUpdate: (status: TaskStatus, frameworkId: string) => void = () => undefined
  /** The users that have no account on this agent. It drops their tasks. */
  readonly missingUsers: Set<string> = new Set()
  readonly #directory: string
  readonly #images: Images
  readonly #clock: TimerGroup
  readonly #guard: Guard

  private constructor(options: FakeAgentOptions, directory: string, endpoint: Endpoint) {
    this.endpoint = endpoint
    this.#directory = directory
    this.#images = options.images ?? {}
    this.#clock = new TimerGroup(options.clock ?? systemClock)
    this.#guard = startGuard(directory, true)
  }

  static async start(options: FakeAgentOptions = {}): Promise<FakeAgent> {
    const directory = mkdtempSync(join(tmpdir(), 'waiter-mesos-'))
    const endpoint = await listen(async (request, response) => {
      authenticate(request, options.credentials)
      sendJson(response, answerFilesCall(directory, await readCall(request)))
    })
    return new FakeAgent(options, directory, endpoint)
  }

  /** The tasks that have not ended. */
  running(): readonly AgentTask[] {
    return [...this.tasks.values()].filter(task => !isTerminal(task.state))
  }

  launch(frameworkId: string, info: TaskInfo): void {
    const updates = new UpdateStream(this.#clock, status => this.onUpdate(status, frameworkId))
    const task: AgentTask = { frameworkId, info, updates, state: 'TASK_STAGING' }
    this.tasks.set(info.task_id.value, task)
    const sandbox = join(this.#directory, 'frameworks', frameworkId, 'executors', info.task_id.value, 'runs/latest')
    const user = info.command?.user ?? ''
    if (this.missingUsers.has(user)) {
      this.#report(task, {
        state: 'TASK_DROPPED',
        source: 'SOURCE_AGENT',
        reason: 'REASON_EXECUTOR_TERMINATED',
        message: `Failed to create executor directory '${sandbox}': Failed to chown directory to '${user}': No such user '${user}'`,
      })
      return
    }
    const image = imageOf(info)
    if (image !== undefined && !Object.hasOwn(this.#images, image)) {
      this.#report(task, {
        state: 'TASK_FAILED',
        source: 'SOURCE_AGENT',
        reason: 'REASON_CONTAINER_LAUNCH_FAILED',
        message: `Failed to launch container: Failed to pull image '${image}': 404 Not Found`,
      })
      return
    }
    if (info.command?.uris?.length) this.#fetch(task, sandbox)
    else this.#execute(task, sandbox)
  }

  /** The task stays in TASK_STAGING during the download, and a kill ends the download. */
  #fetch(task: AgentTask, sandbox: string): void {
    const killed = new AbortController()
    const ended = fetchUris(task.info.command?.uris ?? [], sandbox, killed.signal).then(isFetched => {
      if (isFetched && !killed.signal.aborted) this.#execute(task, sandbox)
      else
        this.#report(task, {
          state: 'TASK_FAILED',
          source: 'SOURCE_AGENT',
          reason: 'REASON_CONTAINER_LAUNCH_FAILED',
          message: `Failed to launch container: Failed to fetch all URIs for container '${randomUUID()}': exited with status 1`,
          ...task.verdict,
        })
      return 'fetched'
    })
    task.execution = { ended, signal: () => killed.abort() }
  }

  #execute(task: AgentTask, sandbox: string): void {
    task.execution = execute(task.info, sandbox, this.#images)
    // Even a command that fails immediately passes through TASK_STARTING and TASK_RUNNING.
    this.#report(task, { state: 'TASK_STARTING' })
    this.#report(task, { state: 'TASK_RUNNING' })
    void task.execution.ended.then(how => {
      const state = how === 'exited with status 0' ? 'TASK_FINISHED' : 'TASK_FAILED'
      this.#report(task, { state, message: `Command ${how}`, ...task.verdict })
    })
  }

  /** Sends SIGTERM, and SIGKILL after the grace period that the task was launched with. */
  kill(taskId: string, { reportsKilling = false }: { reportsKilling?: boolean } = {}): void {
    const task = this.tasks.get(taskId)
    if (task === undefined || task.verdict !== undefined || isTerminal(task.state)) return
    task.verdict = { state: 'TASK_KILLED' }
    if (reportsKilling) this.#report(task, { state: 'TASK_KILLING' })
    task.execution?.signal('SIGTERM')
    const graceNs = task.info.kill_policy?.grace_period?.nanoseconds ?? DEFAULT_GRACE_NS
    this.#clock.schedule(graceNs / 1e6, () => task.execution?.signal('SIGKILL'))
  }

  /** Kills the processes of a task at once. `verdict` replaces the status that the executor would report. */
  crash(taskId: string, verdict?: TaskChange): void {
    const task = this.tasks.get(taskId)
    if (task !== undefined && verdict !== undefined) task.verdict = verdict
    task?.execution?.signal('SIGKILL')
  }

  exceedMemory(taskId: string): void {
    this.crash(taskId, {
      state: 'TASK_FAILED',
      source: 'SOURCE_AGENT',
      reason: 'REASON_CONTAINER_LIMITATION_MEMORY',
      message: `Memory limit exceeded: Requested: 128MB Maximum Used: 128MB\n\nMEMORY STATISTICS: \n${'cache 0\n'.repeat(200)}`,
    })
  }

  acknowledge(taskId: string, uuid: string): void {
    const task = this.tasks.get(taskId)
    task?.updates.acknowledge(uuid)
    if (task?.updates.pending.length === 0 && isTerminal(task.state)) this.tasks.delete(taskId)
  }

  /** Resends unacknowledged updates, as an agent does when the master or a framework reconnects. */
  resend(): void {
    for (const task of this.tasks.values()) task.updates.send()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.onUpdate = () => undefined
    this.#clock.close()
    this.endpoint.close()
    for (const id of this.tasks.keys()) this.crash(id)
    await Promise.all(this.running().map(task => task.execution?.ended))
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 3 })
    this.#guard.dismiss()
  }

  #report(task: AgentTask, change: TaskChange): void {
    task.state = change.state
    task.updates.push({
      task_id: task.info.task_id,
      agent_id: { value: this.id },
      source: 'SOURCE_EXECUTOR',
      timestamp: this.#clock.wallMs() / 1000,
      uuid: randomBytes(16).toString('base64'),
      ...change,
    })
  }
}

import { randomUUID } from 'node:crypto'
import type { CancelTimer, Clock } from '@waiter/base'
import type { FakeAgent } from '../mesos/agent/fake-agent.ts'
import { isTerminal, type TaskChange } from '../mesos/messages.ts'
import type { AppDefinition } from './app-definition.ts'

export const FRAMEWORK_ID = 'marathon-0000'
/** The host of every task. It is a name, because Marathon reports agents by host name and not by IP address. */
const HOST = 'localhost'
/** The CPUs in the largest offer that the agent can make. */
const AGENT_CPUS = 16
/** The delay before a deployment begins, because in Marathon it begins only after the API call has returned. */
const DEPLOYMENT_DELAY_MS = 10

export interface FakeAppContext {
  readonly agent: FakeAgent
  readonly clock: Clock
  /** The free ports, least recently used first. */
  readonly ports: number[]
  /** Marathon's command line flags `--max_running_deployments` and `--env_vars_prefix`. */
  readonly flags: { maxRunningDeployments: number; envVarsPrefix: string }
  publish(eventType: string, fields: object): void
}

export interface FakeTask {
  readonly id: string
  readonly host: string
  readonly ports: readonly number[]
  state: string
  startedAt?: string
}

/** An app in the fake Marathon. It keeps the desired number of tasks running. */
export class FakeApp {
  definition: AppDefinition
  /** The app's tasks, oldest first. */
  readonly tasks: Map<string, FakeTask> = new Map()
  /** The deployment in progress. It locks the app until the desired number of tasks is running. */
  deployment: { readonly id: string; readonly version: string } | undefined
  lastTaskFailure: object | undefined
  /** True once the app is deleted and hidden from the API. Its tasks may still be running. */
  isDeleted = false
  readonly createdAt: string
  readonly #context: FakeAppContext
  /**
   * The tasks being killed. They stay TASK_RUNNING until they end, as in a Marathon without the feature `task_killing`.
   */
  readonly #killing = new Set<string>()
  #cancelDeployment: CancelTimer | undefined
  #cancelBackoff: CancelTimer | undefined
  #failures = 0

  constructor(definition: AppDefinition, context: FakeAppContext) {
    this.definition = definition
    this.#context = context
    this.createdAt = this.#now()
    this.deploy(definition)
  }

  /** The reason why no offer matches the app, or undefined if one does. */
  get shortage(): string | undefined {
    if (this.definition.cpus > AGENT_CPUS) return 'InsufficientCpus'
    return this.#context.ports.length < this.definition.portDefinitions.length ? 'InsufficientPorts' : undefined
  }

  /**
   * Starts a deployment that replaces the one in progress. If the replaced deployment has not begun yet, the tasks that
   * it would have killed keep running.
   */
  deploy(definition: AppDefinition, victims: readonly string[] = []): { deploymentId: string; version: string } {
    this.definition = definition
    this.deployment = { id: randomUUID(), version: this.#now() }
    this.#cancelDeployment?.()
    this.#cancelDeployment = this.#context.clock.schedule(DEPLOYMENT_DELAY_MS, () => {
      this.#cancelDeployment = undefined
      for (const id of victims) this.kill(id)
      this.#reconcile()
    })
    return { deploymentId: this.deployment.id, version: this.deployment.version }
  }

  kill(taskId: string): void {
    const state = this.tasks.get(taskId)?.state
    if (state === undefined) return
    this.#killing.add(taskId)
    if (state !== 'TASK_UNREACHABLE') this.#context.agent.kill(taskId)
  }

  /** Applies a status update from Mesos. */
  update(taskId: string, { state, message = '' }: TaskChange): void {
    const task = this.tasks.get(taskId)
    if (task === undefined) return
    const facts = { appId: this.definition.id, taskId, host: task.host, message, timestamp: this.#now() }
    task.state = state
    if (state === 'TASK_RUNNING') task.startedAt ??= facts.timestamp
    if (isTerminal(state)) {
      this.tasks.delete(taskId)
      this.#context.ports.push(...task.ports)
      if (!this.#killing.delete(taskId)) this.#backOff()
      if (state === 'TASK_FAILED') this.lastTaskFailure = { ...facts, state }
    } else if (this.#killing.has(taskId)) this.kill(taskId)
    this.#context.publish('status_update_event', { ...facts, taskStatus: state, ports: task.ports })
    this.#reconcile()
  }

  #reconcile(): void {
    if (this.#cancelDeployment !== undefined) return
    const { id: appId, instances } = this.definition
    const active = [...this.tasks.keys()].filter(id => !this.#killing.has(id))
    for (const youngest of active.slice(instances)) this.kill(youngest)
    for (let count = active.length; count < instances && !this.#cancelBackoff && !this.shortage; count++) this.#launch()
    if (this.tasks.size !== instances || [...this.tasks.values()].some(({ state }) => state !== 'TASK_RUNNING')) return
    this.deployment = undefined
    if (this.isDeleted) this.#context.publish('app_terminated_event', { appId })
  }

  #backOff(): void {
    const { backoffSeconds, backoffFactor, maxLaunchDelaySeconds } = this.definition
    const delaySecs = Math.min(maxLaunchDelaySeconds, backoffSeconds * backoffFactor ** this.#failures++)
    this.#cancelBackoff ??= this.#context.clock.schedule(delaySecs * 1000, () => {
      this.#cancelBackoff = undefined
      this.#reconcile()
    })
  }

  #launch(): void {
    const { agent, flags } = this.#context
    const { id: appId, cmd = '', args, user, env, fetch, portDefinitions, taskKillGracePeriodSeconds } = this.definition
    const id = `${appId.slice(1).replaceAll('/', '_')}.instance-${randomUUID()}._app.1`
    const ports = this.#context.ports.splice(0, portDefinitions.length)
    const portVariables = Object.fromEntries(ports.map((port, index) => [`PORT${index}`, port]))
    const addresses = Object.entries({ HOST, PORT: ports[0], PORTS: ports.join(), ...portVariables })
    const prefixed = Object.fromEntries(addresses.map(([name, value]) => [flags.envVarsPrefix + name, value]))
    const all = { ...prefixed, MARATHON_APP_ID: appId, MESOS_TASK_ID: id, ...env }
    const variables = Object.entries(all).map(([name, value]) => ({ name, value: String(value) }))
    this.tasks.set(id, { id, host: HOST, ports, state: 'TASK_STAGING' })
    agent.launch(FRAMEWORK_ID, {
      name: appId,
      task_id: { value: id },
      agent_id: { value: agent.id },
      command: {
        shell: args === undefined,
        value: args?.[0] ?? cmd,
        arguments: args ?? [],
        ...(user !== undefined && { user }),
        uris: fetch.map(({ uri, extract, destPath }) => ({ value: uri, extract, output_file: destPath })),
        environment: { variables },
      },
      kill_policy: { grace_period: { nanoseconds: taskKillGracePeriodSeconds * 1e9 } },
    })
  }

  #now(): string {
    return new Date(this.#context.clock.wallMs()).toISOString()
  }
}

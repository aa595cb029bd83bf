import type { Clock } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { createRecorder, type Recorder } from '../wait.ts'
import { type ClaimedPorts, claimPorts } from '../waiter/claim-ports.ts'
import { type AgentTask, FakeAgent, type FakeAgentOptions } from './agent/fake-agent.ts'
import { type Endpoint, listen } from './http.ts'
import { toAmounts } from './master/amounts.ts'
import { Faults } from './master/faults.ts'
import { Master } from './master/master.ts'
import { answerMasterRequest } from './master/master-api.ts'
import type { Machine } from './master/registry.ts'
import type { Call, TaskInfo } from './messages.ts'

export interface AgentSize {
  readonly cpus?: number
  readonly mem?: number
  readonly gpus?: number
  /** The role for which the agent's CPUs are reserved. */
  readonly reservedFor?: string
}

export interface FakeMesosOptions extends FakeAgentOptions {
  /** The number of masters; the default is one. The first is the leader. */
  readonly masters?: number
  /** The size of each agent; by default there is one agent. Each offers 150 ports, split into ranges of three ports. */
  readonly agents?: readonly AgentSize[]
  readonly seed?: number
}

/** A Mesos cluster in this process: masters with the v1 scheduler API, and agents that run real processes. */
export class FakeMesos implements AsyncDisposable {
  readonly faults: Faults
  /** The calls that a master has accepted. */
  readonly calls: Recorder<Call> = createRecorder()
  readonly #options: FakeMesosOptions
  readonly #clock: Clock
  readonly #endpoints: Endpoint[] = []
  readonly #machines: Machine[] = []
  readonly #claims: ClaimedPorts[] = []
  readonly #lost = new Set<Machine>()
  #leader: { readonly master: Master; readonly port: number } | undefined

  private constructor(options: FakeMesosOptions) {
    this.#options = options
    this.#clock = options.clock ?? systemClock
    this.faults = new Faults(options.seed ?? 1)
  }

  static async start(options: FakeMesosOptions = {}): Promise<FakeMesos> {
    const mesos = new FakeMesos(options)
    const { credentials, masters = 1, agents = [{}] } = options
    const context = { credentials, faults: mesos.faults, leader: () => mesos.#leader, onCall: mesos.calls.push }
    for (let index = 0; index < masters; index++)
      mesos.#endpoints.push(await listen((request, response) => answerMasterRequest(context, request, response)))
    mesos.electMaster()
    for (const size of agents) await mesos.addAgent(size)
    return mesos
  }

  get urls(): readonly string[] {
    return this.#endpoints.map(({ url }) => url)
  }

  /** The leading master. */
  get master(): Master {
    if (this.#leader === undefined) throw new Error('no master leads')
    return this.#leader.master
  }

  /** Returns the tasks that are actually running, regardless of the master's state. */
  running(): readonly AgentTask[] {
    return this.#machines.flatMap(({ agent }) => agent.running())
  }

  /** Every task that a framework has tried to launch. */
  launched(): readonly TaskInfo[] {
    return this.calls.items.flatMap(call => call.accept?.operations ?? []).flatMap(it => it.launch?.task_infos ?? [])
  }

  agentOf(taskId: string): FakeAgent {
    return this.#find(({ agent }) => agent.tasks.has(taskId)).agent
  }

  async addAgent({ cpus = 32, mem = 65_536, gpus = 0, reservedFor = '*' }: AgentSize = {}): Promise<FakeAgent> {
    const [agent, ports] = await Promise.all([FakeAgent.start(this.#options), claimPorts()])
    const range = []
    for (let begin = ports.first; begin + 2 <= ports.last; begin += 4) range.push({ begin, end: begin + 2 })
    const total = toAmounts([
      { name: 'cpus', type: 'SCALAR', scalar: { value: cpus }, role: reservedFor },
      { name: 'mem', type: 'SCALAR', scalar: { value: mem } },
      { name: 'gpus', type: 'SCALAR', scalar: { value: gpus } },
      { name: 'ports', type: 'RANGES', ranges: { range } },
    ])
    const machine: Machine = { agent, total, link: 'unknown', unavailability: undefined }
    this.#claims.push(ports)
    this.#machines.push(machine)
    this.#leader?.master.connect(machine)
    return agent
  }

  /** Kills the leading master. The others return 503 until one is elected. */
  killMaster(): void {
    this.#leader?.master.die()
    this.#endpoints.find(({ port }) => port === this.#leader?.port)?.setDown(true)
    this.#leader = undefined
  }

  /**
   * Elects a master, which starts with no in-memory state.
   *
   * @param agents unless this is `connected`, agents do not register until `returnAgent` is called
   */
  electMaster(index = 0, agents: 'connected' | 'recovered' | 'unknown' = 'connected'): void {
    const endpoint = this.#endpoints[index]
    if (endpoint === undefined) throw new Error(`there is no master ${index}`)
    this.killMaster()
    endpoint.setDown(false)
    this.#leader = { master: new Master(this.#machines, this.#clock, this.faults), port: endpoint.port }
    for (const machine of this.#machines.filter(it => !this.#lost.has(it))) {
      if (agents === 'connected') this.master.connect(machine)
      else machine.link = agents
    }
  }

  /** Kills the agent, but not its tasks. The master marks it unreachable after 90 s. */
  loseAgent(agent: FakeAgent): void {
    this.#lost.add(this.#machineOf(agent))
    agent.endpoint.setDown(true)
    this.#leader?.master.disconnect(this.#machineOf(agent))
  }

  /** Marks a lost agent unreachable immediately, instead of 90 s after `loseAgent`. */
  markUnreachable(agent: FakeAgent): void {
    this.master.markUnreachable(this.#machineOf(agent))
  }

  returnAgent(agent: FakeAgent): void {
    this.#lost.delete(this.#machineOf(agent))
    agent.endpoint.setDown(false)
    this.#leader?.master.connect(this.#machineOf(agent))
  }

  /** @param startsInMs the time until the maintenance starts; undefined cancels it */
  scheduleMaintenance(agent: FakeAgent, startsInMs: number | undefined): void {
    const machine = this.#machineOf(agent)
    machine.unavailability =
      startsInMs === undefined ? undefined : { start: { nanoseconds: (this.#clock.wallMs() + startsInMs) * 1e6 } }
    this.master.allocator.rescind(offer => offer.machine === machine)
    this.master.allocator.clearFilters(filter => filter.machine === machine)
    this.master.allocate()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.killMaster()
    for (const endpoint of this.#endpoints) endpoint.close()
    await Promise.all(this.#machines.map(({ agent }) => agent[Symbol.asyncDispose]()))
    for (const claim of this.#claims) claim.release()
  }

  #machineOf(agent: FakeAgent): Machine {
    return this.#find(machine => machine.agent === agent)
  }

  #find(where: (machine: Machine) => boolean): Machine {
    const machine = this.#machines.find(where)
    if (machine === undefined) throw new Error('there is no such agent')
    return machine
  }
}

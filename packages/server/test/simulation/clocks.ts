import { planSchedule } from '@waiter/applications/schedule'
import { createPrng, type Prng, silentLogger } from '@waiter/base'
import { stepAsideIfRefused } from '@waiter/cluster'
import { describeClocks, type ReadClock, watchClocks } from '@waiter/protocol'
import type { ScheduleRecord } from '@waiter/services'
import { SimHost } from './sim-host.ts'
import { SimNetwork } from './sim-network.ts'
import { SimRaft } from './sim-raft.ts'
import { SimProcess, SimTime } from './sim-time.ts'

const MINUTE_MS = 60_000
const SETTLE_MS = 20_000
const PLAN_MS = 4_000
const ROUNDS = 3
const TOKEN = { schedule: [{ cron: '* * * * *', call: '/job' }], 'last-update-time': 0 }
const NODES = ['c1', 'c2', 'c3'].map(name => ({ nodeId: name, hostId: name, grpc: name }))

interface Node {
  readonly host: SimHost
  readonly raft: SimRaft
  /** What the status of this host says. */
  problem?: string | undefined
}

/** Three hosts with a schedule. One clock after another is wrong for some minutes, mostly that of the leader. */
class ClockWorld {
  readonly violations: string[] = []
  readonly #time = new SimTime()
  readonly #random: Prng
  readonly #network: SimNetwork
  readonly #nodes: Node[] = []
  readonly #called = new Set<number>()
  #record: ScheduleRecord | undefined

  constructor(seed: number, stepsAside: boolean) {
    this.#random = createPrng(seed)
    this.#network = new SimNetwork(this.#time, this.#random)
    const group: SimRaft[] = []
    for (const [at, { hostId }] of NODES.entries()) {
      group.push(new SimRaft(at + 1, group, this.#network, this.#random))
      this.#nodes.push({ host: new SimHost(this.#time, hostId), raft: group[at]! })
    }
    for (const node of this.#nodes) this.#start(node, stepsAside)
  }

  async run(): Promise<void> {
    await this.#pass(SETTLE_MS)
    const fromMs = this.#nodes[0]!.host.wallMs()
    for (let round = 0; round < ROUNDS; round++) await this.#setOneClock()
    const untilMs = this.#nodes[0]!.host.wallMs() - SETTLE_MS
    for (let dueMs = Math.ceil(fromMs / MINUTE_MS) * MINUTE_MS; dueMs < untilMs; dueMs += MINUTE_MS)
      this.#require(this.#called.has(dueMs), `C3: the call of minute ${(dueMs - fromMs) / MINUTE_MS} was not made`)
  }

  async #setOneClock(): Promise<void> {
    const random = this.#random
    const wrong = random.below(4) > 0 ? this.#leader! : this.#nodes[random.below(3)]!
    const byMs = (61_000 + random.below(2 * MINUTE_MS)) * (random.below(3) > 0 ? 1 : -1)
    wrong.host.setWallClock(byMs)
    await this.#pass(SETTLE_MS)
    this.#require(this.#leader !== undefined && this.#leader !== wrong, 'C1: no right host leads')
    // An election may choose the wrong host again.
    if (random.below(2) === 0) this.#leader?.raft.transferLeader(wrong.raft.id)
    await this.#pass(SETTLE_MS)
    const term = this.#leader?.raft.term
    for (const { host, problem } of this.#nodes)
      this.#require(
        problem?.startsWith(`The clock of ${wrong.host.name} `) === true,
        `C2: ${host.name} says ${problem}`,
      )
    await this.#pass(3 * MINUTE_MS + random.below(MINUTE_MS))
    this.#require(this.#leader !== wrong && this.#leader?.raft.term === term, 'C1: the right leader does not stay')
    wrong.host.setWallClock(-byMs)
    await this.#pass(SETTLE_MS)
    for (const { problem } of this.#nodes) this.#require(problem === undefined, `C2: a warning stays: ${problem}`)
  }

  #start(node: Node, stepsAside: boolean): void {
    const { host, raft } = node
    const process = new SimProcess(this.#time, host.name, host)
    const { clock } = process
    const read: ReadClock = async address => {
      await process.delay(this.#network.latencyMs())
      const aheadMs = this.#nodes.find(other => other.host.name === address)!.host.wallMs() - host.wallMs()
      return Math.abs(aheadMs) > MINUTE_MS ? aheadMs : 0
    }
    raft.start(process)
    let stop: (() => void) | undefined
    raft.onNews(() => {
      stop?.()
      if (!raft.leads || !stepsAside) return
      stop = stepAsideIfRefused({
        hostId: host.name,
        listVoters: () => NODES,
        readClock: async address => (this.#random.below(50) === 0 ? undefined : await read(address)),
        transferLeader: async heir => raft.transferLeader(NODES.findIndex(({ nodeId }) => nodeId === heir) + 1),
        clock,
        log: silentLogger,
      })
    })
    watchClocks({
      hostId: host.name,
      listNodes: () => NODES.filter(({ hostId }) => hostId !== host.name),
      read,
      onReadings: readings => {
        node.problem = describeClocks(host.name, readings)
      },
      intervalMs: 5_000,
      clock,
    })
    const plan = (): void => {
      if (raft.canCommit) this.#plan(host.wallMs())
      clock.schedule(1 + this.#random.below(PLAN_MS), plan)
    }
    plan()
  }

  /** Does what the leader and a router do with a schedule. */
  #plan(wallMs: number): void {
    const { record, pending } = planSchedule(TOKEN, this.#record, wallMs)
    this.#record = record
    for (const { key, due } of pending) {
      this.#require(!this.#called.has(due), 'C3: a time was called twice')
      this.#called.add(due)
      this.#record = { [key]: { ...record![key], last: { due, state: 'answered' } } }
    }
  }

  get #leader(): Node | undefined {
    return this.#nodes.find(({ raft }) => raft.canCommit)
  }

  #pass(ms: number): Promise<void> {
    return this.#time.runUntil(this.#time.nowMs + ms)
  }

  #require(holds: boolean, violation: string): void {
    if (!holds) this.violations.push(violation)
  }
}

/**
 * Runs one seed, and returns the rules that it has broken.
 *
 * @param stepsAside false plants a bug: leaders do not compare clocks
 */
export async function simulateClocks(seed: number, stepsAside = true): Promise<readonly string[]> {
  const world = new ClockWorld(seed, stepsAside)
  await world.run()
  return world.violations
}

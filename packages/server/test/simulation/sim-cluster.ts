import { createPrng, type Logger, type Prng, type RouterId, type Term } from '@waiter/base'
import type { LeaderOptions } from '@waiter/leader'
import { summarizeToken } from '@waiter/services'
import { createMemoryStore, type KeyValueStore } from '@waiter/store'
import type { RaftOptions } from 'raft-ts'
import { SimControl } from './sim-control.ts'
import { SimHost } from './sim-host.ts'
import { type ServerEnd, SimNetwork, type SimStream } from './sim-network.ts'
import { SimRaft } from './sim-raft.ts'
import { type SimProcess, SimTime } from './sim-time.ts'

/** A router, as the faults see it. */
export interface RouterProcess {
  readonly id: RouterId
  readonly nodeId: string
  readonly process: SimProcess
  crash(): void
  /** Tells the leader that another router's process has exited. */
  reportEnded(routerId: RouterId): void
}

/** The parts of a leader that differ between the scenarios. */
export interface LeaderParts extends Pick<LeaderOptions, 'scheduler' | 'services' | 'settings' | 'clock' | 'log'> {
  /** The store's contents as this leader sees them. A planted bug may change them. */
  readonly store: KeyValueStore
  /** Sends busy checks. Without it, every instance refuses them. */
  readonly callInstance?: LeaderOptions['callInstance']
  /** Called when the leader is deposed. */
  readonly stop?: () => void
}

/** Three control nodes, routers, and the network between them. Each scenario adds its routers, scheduler and checks. */
export abstract class SimCluster<Router extends RouterProcess = RouterProcess> {
  readonly time = new SimTime()
  readonly random: Prng
  readonly log: Logger
  readonly network: SimNetwork
  readonly store: KeyValueStore = createMemoryStore({ summarize: summarizeToken })
  readonly controls: SimControl[] = []
  readonly routers: Router[] = []
  #routersMade = 0
  readonly #hosts = new Map<string, SimHost>()

  constructor(seed: number, log: Logger) {
    this.random = createPrng(seed)
    this.log = log
    this.network = new SimNetwork(this.time, this.random)
  }

  protected abstract createRouter(nodeId: string, id: RouterId): Router

  /** Called when a control node has won an election, before its leader is created. */
  abstract openLeader(control: SimControl, term: Term): Promise<LeaderParts>

  /** Called when a router opens its stream to a control node. */
  watchAttach(_control: SimControl, _call: ServerEnd, _stream: SimStream): void {}

  /** Called when a router's unary call reaches a control node. */
  watchCall(_control: SimControl, _kind: string, _call: ServerEnd): void {}

  /** Called when a control node has crashed. */
  controlEnded(_process: SimProcess): void {}

  protected startNodes(routers: number, raftOptions: Partial<RaftOptions> = {}): void {
    const group: SimRaft[] = []
    for (const id of [1, 2, 3]) group.push(new SimRaft(id, group, this.network, this.random, raftOptions))
    for (const raft of group) this.controls.push(new SimControl(this, raft))
    for (let index = 1; index <= routers; index++) this.startRouter(`r${index}`)
  }

  host(name: string): SimHost {
    const known = this.#hosts.get(name)
    if (known !== undefined) return known
    const host = new SimHost(this.time, name)
    this.#hosts.set(name, host)
    return host
  }

  get hosts(): readonly SimHost[] {
    return [...this.#hosts.values()]
  }

  startRouter(nodeId: string): void {
    this.#routersMade += 1
    this.routers.push(this.createRouter(nodeId, `${nodeId}-${this.#routersMade}`))
  }

  /** Draws whether something with this chance happens. */
  happens(perMille: number): boolean {
    return perMille > 0 && this.random.below(1_000) < perMille
  }

  pick<T>(items: readonly T[]): T | undefined {
    return items[this.random.below(Math.max(1, items.length))]
  }

  livingRouters(): Router[] {
    return this.routers.filter(({ process }) => process.isAlive)
  }

  crashRouter(router: Router): void {
    router.crash()
    this.routers.splice(this.routers.indexOf(router), 1)
    // In half of the cases, another router reports the exit, as routers of the same host do.
    const others = this.livingRouters()
    const witness = others[this.random.below(2 * others.length)]
    if (witness === undefined) return
    this.time.after(1 + this.random.below(10), () => witness.process.run(() => witness.reportEnded(router.id)))
  }

  pause(process: SimProcess, ms: number): void {
    process.pause(ms)
    this.network.paused(process)
  }

  /** Suspends a process with its machine, whose timers then fire late by `ms`. */
  suspend(process: SimProcess, ms: number): void {
    this.host(process.host).sleep(ms)
    this.pause(process, ms)
  }
}

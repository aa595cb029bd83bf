import type { Logger, ServiceId, Term } from '@waiter/base'
import { type LeaderSession, Leadership } from '@waiter/cluster'
import { createCoordinatorHandlers, Leader, type LeaderSettings } from '@waiter/leader'
import { LEADER_APPLICATIONS } from '@waiter/leader/applications'
import { type ClusterNode, createClusterHandlers, notLeader } from '@waiter/protocol'
import { DEFAULT_SCALE_LIMITS, DEFAULT_TAKEOVER } from '@waiter/scaling'
import { serveUnary } from './sim-clients.ts'
import type { SimCluster } from './sim-cluster.ts'
import type { SimRaft } from './sim-raft.ts'
import { connectStore } from './sim-store.ts'
import { SimProcess } from './sim-time.ts'

export const SETTINGS: LeaderSettings = {
  decisionFloorMs: 100,
  decisionIntervalMs: 1_000,
  routerDeadAfterMs: 5_000,
  // Slow requests are never cut off, so every kill must find its instance idle.
  drainTimeoutMs: 1e12,
  settleMs: 5_000,
  killGraceMsMin: 3_000,
  suspectAfterFailures: 1_000,
  deploymentError: { minFailedInstances: 1_000, minHosts: 1_000 },
  brokenService: { timeoutMins: 1_000, minHosts: 1_000 },
  limits: DEFAULT_SCALE_LIMITS,
  succession: { takeover: DEFAULT_TAKEOVER, probationMs: 600_000, holdMs: 60_000 },
}

interface ControlSession extends LeaderSession {
  readonly leader: Leader
}

/** A control node: a member of the raft group, and the leader while it leads that. */
export class SimControl {
  readonly name: string
  readonly raft: SimRaft
  readonly #world: SimCluster
  process: SimProcess
  #leadership!: Leadership<ControlSession>
  /** When the leader that runs here now began. */
  leaderSession: { readonly term: Term; readonly startedAtMs: number } | undefined

  constructor(world: SimCluster, raft: SimRaft) {
    this.#world = world
    this.raft = raft
    this.name = `c${raft.id}`
    this.process = new SimProcess(world.time, this.name, world.host(this.name))
    this.start()
  }

  get isAlive(): boolean {
    return this.process.isAlive
  }

  /** Leads, and says so to routers. */
  get leads(): boolean {
    return this.isAlive && this.raft.leads && this.#leadership.current !== undefined
  }

  /** The reason of the leader's last scaling decision for a service. */
  explain(id: ServiceId): unknown {
    return this.#leadership.current?.leader.view(id).services[0]?.scaling['reason']
  }

  /** The requests that the leader counts for a service. */
  outstanding(id: ServiceId): number {
    return this.#leadership.current?.leader.view(id).services[0]?.summary.outstanding ?? 0
  }

  start(): void {
    const process = new SimProcess(this.#world.time, this.name, this.#world.host(this.name))
    this.process = process
    this.raft.start(process)
    const { log } = this.#world
    this.#leadership = new Leadership<ControlSession>({
      begin: (term, signal) => this.#begin(process, term, signal),
      onChange: () => undefined,
      pause: ms => process.delay(ms),
      log,
    })
    const leadership = this.#leadership
    this.raft.onNews(() => leadership.set(this.raft.leads ? this.raft.term : undefined))
    this.#listen(process, log)
  }

  crash(): void {
    const { process } = this
    process.end()
    this.raft.stop()
    this.leaderSession = undefined
    this.#world.controlEnded(process)
    this.#world.network.ended(process)
  }

  #listen(process: SimProcess, log: Logger): void {
    const leadership = this.#leadership
    const current = (): Leader => {
      const leader = leadership.current?.leader
      if (leader === undefined || !this.raft.leads) throw notLeader('')
      return leader
    }
    const coordinator = createCoordinatorHandlers(current, log)
    const cluster = createClusterHandlers(this.#clusterNode(), log)
    this.#world.network.listen(this.name, {
      process,
      serve: (kind, call, stream) => {
        if (kind === 'attach') {
          this.#world.watchAttach(this, call, stream)
          coordinator.attach(call as never)
        } else if (kind === 'watchLeader') cluster.watchLeader(call as never)
        else {
          this.#world.watchCall(this, kind, call)
          serveUnary(call, coordinator[kind] as never)
        }
      },
    })
  }

  #clusterNode(): ClusterNode {
    const unused = (): never => {
      throw new Error('nobody calls this in the simulation')
    }
    return {
      leaderNews: () => {
        const { leader, term } = this.raft
        const name = leader === 0 ? '' : `c${leader}`
        return { term, leaderId: name, address: name, members: [], membersVersion: 0 }
      },
      onLeaderNews: listener => this.raft.onNews(listener),
      announce: unused,
      join: unused,
      leave: unused,
      propose: unused,
      members: unused,
      transferLeader: unused,
    }
  }

  /** As the control process does: the scheduler is claimed first, then the leader runs. */
  async #begin(process: SimProcess, term: Term, signal: AbortSignal): Promise<ControlSession> {
    const { store, stop, ...parts } = await this.#world.openLeader(this, term)
    const access = { process, canCommit: () => this.reachesQuorum }
    const isDeposed = (): boolean => !(this.raft.leads && this.raft.term === term)
    const leader = new Leader({
      applications: LEADER_APPLICATIONS,
      callInstance: async () => ({ kind: 'refused' }),
      ...parts,
      leaderId: this.name,
      term,
      store: connectStore(this.#world, store, access),
      ownStore: connectStore(this.#world, store, { process, canCommit: () => this.raft.canCommit, isDeposed }),
    })
    this.leaderSession = { term, startedAtMs: this.#world.time.nowMs }
    const halt = (): void => {
      leader.stop()
      stop?.()
    }
    const running = leader.run()
    const aborted = new Promise<void>(resolve => {
      const onAbort = (): void => {
        halt()
        resolve()
      }
      if (signal.aborted) onAbort()
      else signal.addEventListener('abort', onAbort, { once: true })
    })
    await Promise.race([leader.listed, aborted])
    return { leader, halt, ended: async () => await running }
  }

  /** Whether this member can commit a write, by itself or through the leader that it knows. */
  get reachesQuorum(): boolean {
    if (this.raft.canCommit) return true
    const leader = this.#world.controls.find(({ raft }) => raft.id === this.raft.leader)
    if (leader === undefined || this.#world.network.isCut(this.name, leader.name)) return false
    return !leader.process.isPaused && leader.isAlive && leader.raft.canCommit
  }
}

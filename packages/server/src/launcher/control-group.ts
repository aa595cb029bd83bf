import { fileURLToPath } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import { type Logger, WaiterError } from '@waiter/base'
import type { AddressFile, Members } from '@waiter/cluster/host'
import { findOpenFilesLimit } from '@waiter/drivers/machine'
import type { MemberAddress } from '@waiter/protocol'
import type { NodePorts } from '../host.ts'
import { controlEngineFlags } from '../process/control-engine-flags.ts'
import type { Bind, ChildContext, ChildNews, ControlStart, HostContext } from '../process/messages.ts'
import { SupervisedChild } from '../process/supervised-child.ts'
import { unlessLate } from '../unless-late.ts'
import { portOf } from './router-workers.ts'

/** The timeout for the first election. It usually takes under a second, but longer on a busy machine. */
const FIRST_LEADER_MS_MAX = 30_000
/** The grace period of a removed member. It is short, because the member has no work to finish. */
const RETIRE_GRACE_MS = 1_000
const ENTRY = fileURLToPath(new URL('../control/control-main.ts', import.meta.url))

export interface ControlGroupOptions {
  readonly members: Members
  readonly known: AddressFile
  readonly host: HostContext
  readonly ports: NodePorts
  readonly schedulerDirectory: string
  readonly archiveDirectory: string
  /** If true, the only control process runs in this process. */
  readonly isInner?: boolean
  /** Returns where a node without routers answers probes and scrapes. */
  readonly httpBindOf?: (nodeId: string) => Bind | undefined
  /** Returns the startup context for a node's control process. */
  readonly context: (nodeId: string) => ChildContext
  /** Called when control processes are added or removed, or change their addresses. */
  readonly onChange: (members: readonly MemberAddress[]) => void
  /** Called when the group has removed this node. Its control process stops once the promise resolves. */
  readonly onRemoved: (nodeId: string) => Promise<void>
  /** Called when the control process of a removed node has stopped. */
  readonly onRetired: () => void
  readonly onOutdated: (why: string) => void
  readonly log: Logger
}

/** One control process. */
interface ControlProcess extends ControlIdentity {
  readonly child: SupervisedChild
}

interface ControlIdentity {
  readonly id: number
  readonly nodeId: string
  /** The index among this host's control processes, from 0. */
  readonly index: number
}

/** Supervises the control processes of this host, and tells them the addresses of all control nodes. */
export class ControlGroup {
  readonly #options: ControlGroupOptions
  readonly #processes = new Map<number, ControlProcess>()
  readonly #retiring = new Set<number>()
  readonly #led = Promise.withResolvers<void>()
  readonly #settled = Promise.withResolvers<void>()
  /** The limit on open files. It is read early, while the shell that started Waiter still exists. */
  readonly #openFiles: number | null = findOpenFilesLimit()
  /** Whether this host is draining. */
  #drains = false
  #isDeparting = false
  #departed = Promise.withResolvers<string>()
  /** The id of the local member that is the leader, if any. */
  #leader: number | undefined
  #isStarted = false
  #isStopping = false

  constructor(options: ControlGroupOptions) {
    this.#options = options
    for (const { id, node } of options.members.file.members) this.#createProcess(id, node)
  }

  /** The addresses of this host's members, and the known addresses of those on other hosts. */
  get members(): readonly MemberAddress[] {
    const { hostId } = this.#options.host
    const own = [...this.#processes.values()].flatMap(({ id, nodeId, child }) => {
      const { address, raftAddress, sinceMs = 0 } = child.addresses ?? {}
      return address === undefined || raftAddress === undefined
        ? []
        : [{ id, nodeId, hostId, grpc: address, raft: raftAddress, sinceMs }]
    })
    return [...own, ...this.#options.known.others(hostId)]
  }

  /** Whether a quorum depends on other hosts. */
  get hasOthers(): boolean {
    return this.#options.known.others(this.#options.host.hostId).length > 0
  }

  get isEmpty(): boolean {
    return this.#processes.size === 0
  }

  pidOf(nodeId: string): number | undefined {
    return [...this.#processes.values()].find(control => control.nodeId === nodeId)?.child.pid
  }

  /**
   * Starts all control processes, and resolves when they accept calls. A leader is elected shortly afterwards.
   *
   * @throws WaiterError if one fails to start; none is left running then
   */
  async start(): Promise<void> {
    this.#isStopping = false
    try {
      await Promise.all([...this.#processes.values()].map(({ child }) => child.start()))
    } catch (error) {
      await this.suspend(0)
      throw error
    }
    this.#options.members.haveStarted()
    this.#isStarted = true
    this.#announce()
  }

  /** Starts a control process with the id that the group has assigned. */
  async add(id: number, nodeId: string): Promise<void> {
    const { members } = this.#options
    members.add(id, nodeId)
    await this.#createProcess(id, nodeId).child.start()
    members.haveStarted()
    this.#announce()
  }

  /**
   * Resolves when a control node on any host is the leader. If the quorum depends on other hosts, it also resolves
   * after a timeout, because they may be down indefinitely.
   *
   * @throws WaiterError WTR_NO_LEADER when no leader is elected in time
   */
  async led(): Promise<void> {
    if (this.isEmpty) return
    await unlessLate(this.#led.promise, FIRST_LEADER_MS_MAX, () => {
      if (!this.hasOthers)
        throw new WaiterError(
          `the control nodes have found no leader within ${FIRST_LEADER_MS_MAX / 1000} s: see their logs for why`,
          { code: 'WTR_NO_LEADER' },
        )
      this.#options.log.warn({}, 'no leader yet; waiting for a quorum of control nodes')
      this.#led.resolve()
    })
  }

  /**
   * Marks startup as complete. Until this call, the processes of members that were removed from the Raft group are left
   * running.
   */
  settle(): void {
    this.#settled.resolve()
  }

  /** Stops all control processes. The last one, which is the leader if it runs here, also stops the instances. */
  async stop(graceMs: number): Promise<void> {
    this.#isStopping = true
    const processes = [...this.#processes.values()]
    const last = processes.find(({ id }) => id === this.#leader) ?? processes[0]
    await Promise.all(processes.filter(control => control !== last).map(({ child }) => child.stop(graceMs)))
    await last?.child.stop(graceMs, true)
  }

  /** Starts or cancels a drain of this host, in which the leader moves its instances to other hosts. */
  drain(drains: boolean): void {
    // Ignore a cancellation while the host is stopping, so that a restarted router, which is not draining, cannot
    // cancel the host's drain.
    if (drains === this.#drains || (this.#isDeparting && !drains)) return
    this.#drains = drains
    this.#departed = Promise.withResolvers()
    for (const { child } of this.#processes.values()) child.send({ kind: 'drain', drains })
  }

  /** Waits for this host's instances to move. @returns why the wait ended; `too-late` after `msMax` */
  async depart(msMax: number): Promise<string> {
    this.drain(true)
    this.#isDeparting = true
    return await unlessLate(this.#departed.promise, msMax, () => 'too-late')
  }

  /** Records the addresses of all control nodes, as reported by a child process. */
  learn(members: readonly MemberAddress[], version: number): void {
    const { known } = this.#options
    // A host that runs only routers accepts their list of control nodes even if its version number is lower than the
    // stored one, because that number goes back when a cluster is restored from a backup.
    if (this.isEmpty && !isDeepStrictEqual(known.all, members)) known.begin(members)
    if (known.take(members, version)) this.#announce()
  }

  /** Stops all control processes, but leaves the instances running. `start` can be called again afterwards. */
  async suspend(graceMs: number): Promise<void> {
    this.#isStopping = true
    await Promise.all([...this.#processes.values()].map(({ child }) => child.stop(graceMs)))
  }

  #createProcess(id: number, nodeId: string): ControlProcess {
    const { log } = this.#options
    const taken = new Set([...this.#processes.values()].map(({ index }) => index))
    let index = 0
    while (taken.has(index)) index += 1
    const identity: ControlIdentity = { id, nodeId, index }
    const given = [...process.execArgv, process.env['NODE_OPTIONS'] ?? '']
    const child: SupervisedChild = new SupervisedChild(ENTRY, () => this.#startOf(identity, child), log, {
      engineFlags: controlEngineFlags(given),
      isInner: this.#options.isInner,
      onReady: () => {
        if (this.#isStarted) this.#announce()
        if (this.#drains) child.send({ kind: 'drain', drains: true })
      },
      onNews: news => this.#onNews(id, news),
      onDeath: () => {
        if (this.#leader === id) this.#leader = undefined
      },
    })
    const control = { ...identity, child }
    this.#processes.set(id, control)
    return control
  }

  #startOf({ id, nodeId, index }: ControlIdentity, child: SupervisedChild): ControlStart {
    const { members, known, schedulerDirectory, archiveDirectory, context, host, ports } = this.#options
    const { group, 'first-members': firstMembers, 'first-term': firstTerm, 'next-id': nextId } = members.file
    const { address, raftAddress } = child.addresses ?? known.all.map(toAddresses).find(one => one.id === id) ?? {}
    return {
      kind: 'start-control',
      ...context(nodeId),
      raft: {
        id,
        group,
        directory: members.directoryOf(id),
        firstMembers,
        firstTerm,
        nextId,
      },
      known: known.all,
      schedulerDirectory,
      archiveDirectory,
      openFiles: this.#openFiles,
      // Unless the ports are fixed, reuse those of this member's previous run, because the other members know that
      // address.
      bind: { host: host.listen, port: ports.grpc(index) || portOf(address), isFixed: ports.isFixed },
      raftBind: { host: host.listen, port: ports.raft(index) || portOf(raftAddress), isFixed: ports.isFixed },
      httpBind: this.#options.httpBindOf?.(nodeId),
    }
  }

  #announce(): void {
    const { members } = this
    for (const { child } of this.#processes.values()) child.send({ kind: 'members', members })
    this.#options.onChange(members)
  }

  #onNews(id: number, news: ChildNews): void {
    switch (news.kind) {
      case 'leadership':
        if (news.leads) this.#leader = id
        else if (this.#leader === id) this.#leader = undefined
        if (news.leads) this.#led.resolve()
        return
      case 'led-elsewhere':
        this.#led.resolve()
        return
      case 'controls':
        this.learn(news.members, news.version)
        return
      case 'departed':
        this.#departed.resolve(news.why)
        return
      case 'outdated':
        this.#options.onOutdated(news.why)
        return
      case 'drains':
        return
      case 'removed': {
        this.#led.resolve()
        const control = this.#processes.get(id)
        if (control !== undefined) void this.#retire(control)
      }
    }
  }

  /** Stops the process of a member that the group has removed. */
  async #retire(control: ControlProcess): Promise<void> {
    const { members, log, onRemoved } = this.#options
    if (this.#isStopping || this.#retiring.has(control.id)) return
    this.#retiring.add(control.id)
    log.info(
      { node: control.nodeId, member: control.id },
      'a control node was removed from the cluster; stopping its process',
    )
    await this.#settled.promise
    await onRemoved(control.nodeId)
    const isLast = this.#processes.size === 1
    await control.child.stop(RETIRE_GRACE_MS, isLast)
    this.#processes.delete(control.id)
    members.forget(control.id)
    this.#announce()
    this.#options.onRetired()
  }
}

function toAddresses({ id, grpc, raft }: MemberAddress) {
  return { id, address: grpc, raftAddress: raft }
}

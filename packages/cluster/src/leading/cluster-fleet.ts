import type { Logger, Term } from '@waiter/base'
import type { NodeAuth } from '@waiter/protocol'
import {
  type ContactLimits,
  type DataRecordSource,
  type FleetHost,
  FleetScheduler,
  type HostReport,
  type HostTasks,
} from '@waiter/schedulers'
import { RemoteHost } from '../remote/remote-host.ts'

/** The host and address of a control node. */
interface MemberPlace {
  readonly hostId: string
  readonly address: string
}

/** Provides the addresses of the control nodes and reports changes to them. */
export interface MembersSource {
  /** Returns the host and address of each member. Unknown values are empty strings. */
  places(): readonly MemberPlace[]
  onMembersChange(listener: () => void): () => void
  /** Hosts whose control nodes are all leaving. */
  leavingHosts(): readonly string[]
}

export interface ClusterFleetOptions {
  /** This host. Its scheduler is called directly, not over gRPC. */
  readonly local: FleetHost
  readonly source: MembersSource
  readonly term: Term
  readonly auth: NodeAuth
  readonly limits: ContactLimits
  readonly dataRecords?: DataRecordSource
  readonly hostTasks?: HostTasks
  /** Whether this host is draining because it is about to stop. Call `ClusterFleet.review` when the result changes. */
  readonly drains: () => boolean
  /** A leaving host is removed after this time, even if it still runs instances. */
  readonly moveMsMax: number
  readonly log: Logger
}

/** Combines the schedulers of all hosts for one leader. Hosts are added and removed with their control nodes. */
export class ClusterFleet {
  readonly scheduler: FleetScheduler
  readonly #options: ClusterFleetOptions
  readonly #remotes = new Map<string, RemoteHost>()
  /**
   * For each leaving host that still runs instances, when `mayLeave` first found it so. `moveMsMax` counts from that
   * time.
   */
  readonly #leavingSinceMs = new Map<string, number>()
  readonly #unsubscribe: () => void

  constructor(options: ClusterFleetOptions) {
    this.#options = options
    const { limits, dataRecords, hostTasks, log } = options
    this.scheduler = new FleetScheduler({ limits, dataRecords, hostTasks, log })
    this.#unsubscribe = options.source.onMembersChange(() => this.#follow())
    this.#follow()
  }

  describeHosts(): readonly HostReport[] {
    return this.scheduler.describeHosts()
  }

  /** Updates the set of draining hosts. Call it when a host starts or stops draining. */
  review(): void {
    const { local, source, drains } = this.#options
    const draining = new Set(source.leavingHosts())
    if (drains()) draining.add(local.hostId)
    for (const remote of this.#remotes.values()) if (remote.drains) draining.add(remote.hostId)
    this.scheduler.setDraining(draining)
  }

  /** Whether a leaving host may be removed: it has no instances left that can be moved, or `moveMsMax` has passed. */
  mayLeave(hostId: string, nowMs: number): boolean {
    const host = this.scheduler.describeHosts().find(one => one.hostId === hostId)
    const isBusy = host?.isEvacuating === true && host.contact === 'up' && host.instances > 0
    const sinceMs = this.#leavingSinceMs.get(hostId) ?? nowMs
    if (isBusy) this.#leavingSinceMs.set(hostId, sinceMs)
    else this.#leavingSinceMs.delete(hostId)
    return !isBusy || nowMs - sinceMs >= this.#options.moveMsMax
  }

  stop(): void {
    this.#unsubscribe()
    this.scheduler.stop()
    for (const remote of this.#remotes.values()) remote.close()
    this.#remotes.clear()
  }

  #follow(): void {
    const { local, source, term, auth, log } = this.#options
    const members = source.places()
    const addresses = addressesByHost(members.filter(({ hostId }) => hostId !== local.hostId))
    // Remove no host while the host of any control node is unknown, because a host that seems to have no control node
    // could be running that one.
    const isComplete = members.every(({ hostId }) => hostId !== '')
    const gone = [...this.#remotes.values()].filter(({ hostId }) => isComplete && !addresses.has(hostId))
    for (const { hostId } of gone) this.#remotes.delete(hostId)
    for (const [hostId, list] of addresses) {
      const known = this.#remotes.get(hostId)
      if (known === undefined)
        this.#remotes.set(
          hostId,
          new RemoteHost({ hostId, term, auth, addresses: list, log, onDrains: () => this.review() }),
        )
      else known.setAddresses(list)
    }
    this.scheduler.setHosts([local, ...this.#remotes.values()])
    this.review()
    for (const remote of gone) remote.close()
  }
}

function addressesByHost(members: readonly MemberPlace[]): Map<string, readonly string[]> {
  const byHost = Map.groupBy(members, ({ hostId }) => hostId)
  byHost.delete('')
  return new Map([...byHost].map(([hostId, places]) => [hostId, places.flatMap(({ address }) => address || [])]))
}

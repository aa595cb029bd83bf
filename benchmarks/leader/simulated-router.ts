import { silentLogger } from '@waiter/base'
import {
  type AgentHost,
  type AssignmentChange,
  createRpcClients,
  type NodeAuth,
  onlyControl,
  type ServiceLoadRow,
} from '@waiter/protocol'
import { RouterAgent } from '@waiter/router'
import type { ServiceDefinition, SourceToken } from '@waiter/services'

/** By default, all gRPC clients of a process share one connection. Its flow control would starve most routers. */
function withOwnConnection(auth: NodeAuth): NodeAuth {
  return { ...auth, channelOptions: { ...auth.channelOptions, 'grpc.use_local_subchannel_pool': 1 } }
}

interface KnownService {
  readonly serviceId: string
  outstanding: number
  total: number
  isWanted: boolean
  /** Other routers have slots. Like a real router, it then sends no need. */
  hasLenders: boolean
  instanceIds: readonly string[]
}

/** A router without clients: reports a given load, applies and acknowledges what it is assigned. */
export class SimulatedRouter implements AgentHost {
  readonly #agent: RouterAgent
  readonly #services = new Map<string, KnownService>()
  #changed = new Set<KnownService>()
  readonly #references: ReadonlyMap<string, readonly SourceToken[]>
  readonly #onInstance: (instanceId: string, startedAtMs: number) => void

  /** @param onInstance is called for each instance when it is first assigned here, with the time of its start */
  constructor(options: {
    readonly address: string
    readonly auth: NodeAuth
    readonly index: number
    /** The tokens through which each service is requested, by service id. */
    readonly references: ReadonlyMap<string, readonly SourceToken[]>
    readonly onInstance: (instanceId: string, startedAtMs: number) => void
  }) {
    this.#references = options.references
    this.#onInstance = options.onInstance
    this.#agent = new RouterAgent({
      locator: onlyControl(options.address),
      clients: createRpcClients(withOwnConnection(options.auth)),
      routerId: `router-${options.index}`,
      nodeId: `node-${options.index}`,
      worker: 1,
      httpUrl: `http://127.0.0.1:${20_000 + options.index}`,
      host: this,
      log: silentLogger,
    })
  }

  get isAttached(): boolean {
    return this.#agent.leader.isConnected
  }

  /** Requests that this router has of all services now. */
  get demand(): number {
    let demand = 0
    for (const { outstanding } of this.#services.values()) demand += outstanding
    return demand
  }

  /** Requests that this router has of a service now; travels with the next report. */
  setLoad(definition: ServiceDefinition, outstanding: number): void {
    const service = this.#open(definition.id)
    service.outstanding = outstanding
    service.total += Math.max(1, outstanding)
    this.#changed.add(service)
    if (outstanding === 0 || service.hasLenders || service.isWanted || service.instanceIds.length > 0) return
    service.isWanted = true
    this.#agent.needService(definition, this.#references.get(definition.id) ?? [])
  }

  #open(serviceId: string): KnownService {
    let service = this.#services.get(serviceId)
    if (service === undefined) {
      service = { serviceId, outstanding: 0, total: 0, isWanted: false, hasLenders: false, instanceIds: [] }
      this.#services.set(serviceId, service)
    }
    return service
  }

  report(): void {
    if (this.#changed.size > 0) this.#agent.noteLoadChange()
  }

  close(): void {
    this.#agent.close()
  }

  applyAssignment(change: AssignmentChange): void {
    for (const { definition, leases, lenderIds = [] } of change.upserts) {
      const service = this.#open(definition.id)
      for (const { instanceId, startedAtMs } of leases)
        if (!service.instanceIds.includes(instanceId)) this.#onInstance(instanceId, startedAtMs)
      service.instanceIds = leases.map(({ instanceId }) => instanceId)
      service.hasLenders = lenderIds.length > 0
      service.isWanted = false
    }
    for (const id of change.removals) Object.assign(this.#open(id), { instanceIds: [], hasLenders: false })
  }

  leaderLost(): void {}

  collectLoads(all: boolean): ServiceLoadRow[] {
    const services = all ? [...this.#services.values()].filter(({ total }) => total > 0) : [...this.#changed]
    this.#changed = new Set()
    const lastRequestMs = Date.now()
    return services.map(({ serviceId, outstanding, total, instanceIds }) => {
      const instances = instanceIds.slice(0, outstanding)
      return {
        serviceId,
        outstanding,
        waiting: Math.max(0, outstanding - instances.length),
        total,
        lastRequestMs,
        instances: instances.map(instanceId => ({ instanceId, inUse: 1, consecutiveFailures: 0 })),
        finished: total - outstanding,
        failed: 0,
        latencyCounts: [],
      }
    })
  }

  markLoaded(): void {
    for (const service of this.#services.values()) if (service.outstanding > 0) this.#changed.add(service)
  }

  collectUse(serviceIds: readonly string[]): { serviceId: string; instances: [] }[] {
    return serviceIds.map(serviceId => ({ serviceId, instances: [] }))
  }

  collectReducedUse(): [] {
    return []
  }

  collectSlots(): [] {
    return []
  }

  collectReferences(): [] {
    return []
  }

  collectSuccessions(): [] {
    return []
  }

  collectNeeds(): [] {
    return []
  }

  collectRelated(): [] {
    return []
  }
}

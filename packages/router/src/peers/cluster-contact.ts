import type { Clock } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import type { RpcClients } from '@waiter/protocol'

/** A router reports not ready after this long without cluster contact. Elections and restarts take much less time. */
export const ISOLATED_AFTER_MS = 10_000
const PING_PAUSE_MS = 2_000
const PING_TIMEOUT_MS = 2_000
const PINGS_PER_ROUND = 8
/**
 * After a router has rejected a leader for its outdated Raft term, the router reports that problem for this long. The
 * rejection recurs twice a second while that leader exists.
 */
const REFUSAL_MS_MAX = 3_000

/** A state change of a router's stream to the leader. */
export type LeaderEvent = 'attached' | 'lost' | 'refused'

export interface ClusterContactOptions {
  /** Returns the addresses of the routers to ping. A response from any of them shows that this one is not isolated. */
  readonly listWitnesses: () => readonly string[]
  /** Resolves to true if the router at this address responds. Never rejects. */
  readonly ping: (address: string) => Promise<boolean>
  readonly clock?: Clock
}

/**
 * Detects whether a router is isolated from its cluster. Without a leader, it pings other routers: if they respond, the
 * cluster has lost its quorum, so a load balancer would gain nothing by sending requests to them instead.
 *
 * Gossip is not used for this, because it can be disabled, and an isolated member suspects others only one by one.
 */
export class ClusterContact {
  readonly #options: ClusterContactOptions
  readonly #clock: Clock
  /** The current period without a leader. Undefined while the router is attached. */
  #outage: Outage | undefined

  constructor(options: ClusterContactOptions) {
    this.#options = options
    this.#clock = options.clock ?? systemClock
    this.onLeaderEvent('lost')
  }

  onLeaderEvent(event: LeaderEvent): void {
    if (event === 'attached') {
      this.close()
      return
    }
    const nowMs = this.#clock.nowMs()
    if (this.#outage === undefined) {
      this.#outage = { sinceMs: nowMs, reachedAtMs: nowMs, refusedAtMs: Number.NEGATIVE_INFINITY, next: 0 }
      this.#pingLater(this.#outage)
    }
    if (event === 'refused') this.#outage.refusedAtMs = nowMs
  }

  /**
   * Returns why load balancers should avoid this router, or undefined if they need not.
   *
   * @param advice replaces the guess that the network has isolated the router
   */
  findProblem(advice = 'Check the network of this host.'): string | undefined {
    const nowMs = this.#clock.nowMs()
    const outage = this.#outage
    if (outage === undefined || nowMs - outage.sinceMs < ISOLATED_AFTER_MS) return undefined
    if (nowMs - outage.refusedAtMs < REFUSAL_MS_MAX)
      return 'Router refuses its leader, whose term is older than one that it knows. Restart this node.'
    if (nowMs - outage.reachedAtMs < ISOLATED_AFTER_MS) return undefined
    return `Router reaches neither a leader nor another node. ${advice}`
  }

  close(): void {
    this.#outage?.cancelPing?.()
    this.#outage = undefined
  }

  #pingLater(outage: Outage): void {
    outage.cancelPing = this.#clock.schedule(PING_PAUSE_MS, () => void this.#pingRound(outage))
  }

  /** Pings the router that responded last, or else the next few routers in the list. */
  async #pingRound(outage: Outage): Promise<void> {
    const all = this.#options.listWitnesses()
    const start = outage.next % Math.max(1, all.length)
    const inTurn = [...all.slice(start), ...all.slice(0, start)].slice(0, PINGS_PER_ROUND)
    const asked = outage.witness === undefined ? inTurn : [outage.witness]
    outage.next += asked.length
    const answers = await Promise.all(asked.map(this.#options.ping))
    if (outage !== this.#outage) return
    outage.witness = asked[answers.indexOf(true)]
    if (outage.witness !== undefined) outage.reachedAtMs = this.#clock.nowMs()
    this.#pingLater(outage)
  }
}

interface Outage {
  readonly sinceMs: number
  reachedAtMs: number
  refusedAtMs: number
  /** The position in the list of routers at which the next round of pings starts. */
  next: number
  witness?: string | undefined
  cancelPing?: () => void
}

/**
 * Chooses the routers to ping: those on other hosts, because the nodes of an isolated host still reach each other. A
 * single-host cluster uses its other nodes. All addresses are `host:port`.
 *
 * @param siblings the other router processes of this node
 */
export function chooseWitnesses(own: string, siblings: readonly string[], peers: readonly string[]): readonly string[] {
  const ownHost = own.slice(0, own.lastIndexOf(':') + 1)
  const remote = peers.filter(address => !address.startsWith(ownHost))
  return remote.length > 0 ? remote : peers.filter(address => !siblings.includes(address))
}

/** Pings a router by opening and closing a `Borrow` stream. Every release supports this, and it has no side effects. */
export function pingRouter(clients: Pick<RpcClients, 'router'>, address: string): Promise<boolean> {
  return new Promise(resolve => {
    const client = clients.router(address)
    const call = client.borrow({ deadline: Date.now() + PING_TIMEOUT_MS })
    call.on('error', () => resolve(false))
    call.on('status', ({ code }) => {
      client.close()
      resolve(code === 0)
    })
    call.resume()
    call.end()
  })
}

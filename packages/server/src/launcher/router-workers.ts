import { randomBytes } from 'node:crypto'
import { availableParallelism, getPriority, setPriority } from 'node:os'
import { attempt, type Logger } from '@waiter/base'
import { PUBLIC_PORT_OPTION, requireFreePort, SECURE_PORT_OPTION } from '../listening.ts'
import type { Bind, ChildAddresses, ChildNews, NewsForChild, RouterStart } from '../process/messages.ts'
import { SupervisedChild } from '../process/supervised-child.ts'

const TICKET_SECRET_BYTES = 32
/**
 * During a reload, how long an old router keeps its open connections so that each can send one last request. It is long
 * enough for TLS over a slow network.
 */
const LINGER_MS = 5_000

/** The URLs on which a node's routers listen. */
export interface RouterAddresses {
  readonly http: string
  readonly https: string | undefined
  readonly public: string | undefined
}

/**
 * Flags that another version of Node may reject. Without `--no-async-context-frame`, Node switches the async context,
 * which Waiter does not use, on every read.
 *
 * Hundreds of functions become hot with the same request. Without `--no-maglev-destroy-on-background`, the compiler's
 * working memory for them piles up, and malloc keeps those 20 MiB afterwards.
 */
const NODE_26_FLAGS = ['--no-async-context-frame', '--no-maglev-destroy-on-background']
/** Node's default. */
const HELPER_THREADS_MAX = 4
const ROUTER_NICE = -5

/**
 * The V8 flags for a router's memory. Nearly everything that a request allocates is garbage when it ends.
 *
 * - Pretenuring is off. In a first burst, waiting requests survive a collection or two, so V8 would allocate all later
 *   ones in the old generation. That caused pauses of 20 to 35 ms twice a second, and 100 MiB of garbage between full
 *   collections. Without it, pauses take 0.4 ms.
 * - The young generation has a fixed size. V8 would start with 1 MiB, collect it fifty times a second, and grow it
 *   under load until the process takes 100 MiB more.
 * - The young generation has no helper threads. They cost more than they save when little survives: 4 to 8 % of a small
 *   request. A full collection needs them. V8 collects no young garbage while it marks, and then copies most of that in one
 *   pause. On a busy router, that pause takes up to 75 ms without helpers, and about 10 ms with them.
 * - There is a helper thread for each other core, and at least one. Further ones would take the core from the event loop.
 */
export const ENGINE_FLAGS: readonly string[] = [
  '--no-allocation-site-pretenuring',
  '--min-semi-space-size=8',
  '--max-semi-space-size=8',
  // Lets a router free the buffers of a large upload as it goes, and its young garbage while it is idle.
  '--expose-gc',
  '--no-parallel-scavenge',
  `--v8-pool-size=${Math.min(HELPER_THREADS_MAX, Math.max(1, availableParallelism() - 1))}`,
  '--no-concurrent-array-buffer-sweeping',
  ...(process.versions.node.startsWith('26.') ? NODE_26_FLAGS : []),
]

export interface RouterWorkersOptions {
  /** The path of the worker's entry module. */
  readonly entry: string
  /** It is 0 on a node that has only a control process. */
  readonly count: number
  /** If true, the only worker runs in this process. */
  readonly isInner?: boolean
  readonly bind: Bind
  /** The HTTPS port, or undefined without TLS. */
  readonly securePort: number | undefined
  readonly publicPort: number | undefined
  /** Returns the fields of a worker's start message that this class does not set. */
  readonly startMessage: (
    worker: number,
  ) => Omit<RouterStart, 'kind' | 'worker' | 'workers' | 'bind' | 'publicPort' | 'tls'>
  /** Returns true if a pause of a control process on this host could cause an election. */
  readonly risksElection: () => boolean
  readonly onNews: (news: ChildNews) => void
  /** Called when a worker has exited. Its replacement gets a new router id. */
  readonly onEnd: (routerId: string) => void
  /** Called when workers start or stop draining. */
  readonly onDrain: () => void
  readonly log: Logger
}

/**
 * Supervises the router processes of one node. They share only its port, and the kernel spreads connections over them.
 * A worker that dies loses its own connections, and is restarted on the same port.
 */
export class RouterWorkers {
  readonly #options: RouterWorkersOptions
  readonly #children: SupervisedChild[] = []
  /** The numbers of the workers that are draining. */
  readonly #draining = new Set<number>()
  /** The addresses that the workers listen on. If the system picks a port, it is known once the first one listens. */
  #addresses: ChildAddresses | undefined
  /**
   * The secret for TLS session tickets. It is regenerated at each start, so that a later leak does not expose recorded
   * traffic.
   */
  readonly #ticketSecret = randomBytes(TICKET_SECRET_BYTES).toString('base64')

  constructor(options: RouterWorkersOptions) {
    this.#options = options
  }

  /**
   * Checks that no other process uses the node's ports. Call it before starting anything.
   *
   * @param inherited the ports of the routers that these replace
   * @throws WaiterError WTR_LISTEN_FAILED
   */
  async requireFreePorts(inherited: readonly number[] = []): Promise<void> {
    const { count, bind, securePort, publicPort } = this.#options
    if (!isPortShared(count)) return
    if (!inherited.includes(bind.port)) await requireFreePort(bind)
    if (securePort !== undefined && !inherited.includes(securePort))
      await requireFreePort({ ...bind, port: securePort }, SECURE_PORT_OPTION)
    if (publicPort !== undefined && !inherited.includes(publicPort))
      await requireFreePort({ ...bind, port: publicPort }, PUBLIC_PORT_OPTION)
  }

  /**
   * Starts all workers and waits until they are listening.
   *
   * @throws WaiterError if one fails to start; none is left running then
   */
  async start(): Promise<RouterAddresses> {
    const { count, bind, securePort, publicPort } = this.#options
    for (let worker = 1; worker <= count; worker++) this.#children.push(this.#create(worker))
    try {
      const [first, ...others] = this.#children
      // With port 0, the other workers wait to reuse the first one's port. Otherwise all start in parallel.
      const leading = first?.start().then(() => {
        this.#addresses = first.addresses
      })
      if (bind.port === 0 || securePort === 0 || publicPort === 0) await leading
      await Promise.all([leading, ...others.map(child => child.start())])
      const addresses = this.#addresses
      return { http: addresses?.address ?? '', https: addresses?.secureAddress, public: addresses?.publicAddress }
    } catch (error) {
      await this.stop(0)
      throw error
    }
  }

  /** The pid of the first worker. */
  get pid(): number | undefined {
    return this.#children[0]?.pid
  }

  /** Whether all workers are draining. */
  get isDraining(): boolean {
    return this.#draining.size === this.#options.count
  }

  /** Sends a message to all workers. */
  send(message: NewsForChild): void {
    for (const child of this.#children) child.send(message)
  }

  /**
   * Gives the routers' event loops precedence over V8's helper threads and the control process, if Waiter has `CAP_SYS_NICE`. A burst
   * makes all three busy at once, but requests wait only for the first. On Linux, the other running threads keep their value.
   * Precedence prolongs the pauses of a control process, so routers do without it if that risks an election.
   */
  reviewPriority(): void {
    if (this.#options.isInner || process.platform !== 'linux' || getPriority() !== 0) return
    const nice = this.#options.risksElection() ? 0 : ROUTER_NICE
    for (const { readyPid } of this.#children) if (readyPid !== undefined) attempt(() => setPriority(readyPid, nice))
  }

  async stop(graceMs: number): Promise<void> {
    await Promise.all(this.#children.map(child => child.stop(graceMs)))
  }

  /** Stops the workers while new routers serve the same port, and reports each exit. */
  async retire(graceMs: number, onEnd: (routerId: string) => void): Promise<void> {
    await Promise.all(
      this.#children.map(async child => {
        await child.stop(graceMs, false, LINGER_MS)
        if (child.addresses?.routerId !== undefined) onEnd(child.addresses.routerId)
      }),
    )
  }

  /** Sends each worker the addresses of the others. */
  #introduce(): void {
    if (this.#options.count === 1) return
    for (const child of this.#children) {
      const others = this.#children.filter(other => other !== child)
      const addresses = others.flatMap(({ addresses: known }) => known?.peerAddress ?? [])
      child.send({ kind: 'siblings', addresses })
    }
  }

  #create(worker: number): SupervisedChild {
    const { entry, count, bind, securePort, publicPort, startMessage, onNews, onEnd, log } = this.#options
    const child: SupervisedChild = new SupervisedChild(
      entry,
      () => ({
        kind: 'start-router',
        ...startMessage(worker),
        worker,
        workers: count,
        bind: {
          host: bind.host,
          port: portOf(this.#addresses?.address) || bind.port,
          isShared: isPortShared(count),
        },
        publicPort: portOf(this.#addresses?.publicAddress) || publicPort,
        tls:
          securePort === undefined
            ? undefined
            : { port: portOf(this.#addresses?.secureAddress) || securePort, ticketSecret: this.#ticketSecret },
      }),
      log,
      {
        engineFlags: ENGINE_FLAGS,
        isInner: this.#options.isInner,
        onReady: () => {
          this.reviewPriority()
          this.#introduce()
        },
        onNews: news => {
          if (news.kind === 'drains') this.#noteDrain(worker, news.drains)
          else onNews(news)
        },
        onDeath: () => {
          this.#noteDrain(worker, false)
          const { routerId } = child.addresses ?? {}
          if (routerId !== undefined) onEnd(routerId)
        },
      },
    )
    return child
  }

  #noteDrain(worker: number, drains: boolean): void {
    if (drains) this.#draining.add(worker)
    else this.#draining.delete(worker)
    this.#options.onDrain()
  }
}

/**
 * Returns true if the workers open their port in shared mode. On Linux even a single worker does, so that it can accept
 * connections on several sockets.
 */
function isPortShared(workers: number): boolean {
  return workers > 1 || process.platform === 'linux'
}

/** Returns the port of a `host:port` or URL, or 0 if there is no address yet. */
export function portOf(address: string | undefined): number {
  return Number(/:(\d+)$/.exec(address ?? '')?.[1] ?? 0)
}

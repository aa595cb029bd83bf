import { setTimeout as delay } from 'node:timers/promises'
import { type Logger, WaiterError } from '@waiter/base'
import type { Caller, JoinRequest, JoinResponse } from '@waiter/protocol'
import type { Newcomer } from '../decide/plan-members.ts'

/**
 * The timeout for joining a cluster. If all hosts start together, the seed nodes (those named by `--join`) need this
 * time to come up and elect a leader.
 */
const PATIENCE_MS = 30_000
const RETRY_MS = 300
/** Error codes for which a join is not retried. */
const FINAL: ReadonlySet<string> = new Set([
  'WTR_WRONG_CLUSTER',
  'WTR_WRONG_VERSION',
  'WTR_NAME_TAKEN',
  'WTR_BAD_REQUEST',
])

/** How a host calls the control nodes before it has nodes of its own. */
export interface ClusterAccess {
  readonly hostId: string
  readonly caller: Caller
  readonly connect: () => Promise<MembershipCalls>
}

/** The calls that change which nodes belong to the cluster. Each goes to the control node at `address`. */
interface MembershipCalls {
  /** @throws WaiterError with `details.isWrongSecret` if the node has another cluster secret */
  join(address: string, request: JoinRequest): Promise<JoinResponse>
  leave(address: string, nodes: readonly string[]): Promise<void>
  close(): void
}

export interface JoinOptions<Nodes = readonly Newcomer[]> {
  /** Returns the addresses of control nodes in the order to try them. It is called before each attempt. */
  readonly seeds: () => readonly string[]
  readonly access: ClusterAccess
  readonly nodes: Nodes
  readonly log: Logger
  readonly patienceMs?: number
  /** If true, an answer counts only with the address of a control node. Any answer proves that a cluster exists. */
  readonly needsAddresses?: boolean
}

/**
 * Asks the group to admit nodes of this host. With no nodes, it only fetches the group's identity.
 *
 * @throws WaiterError WTR_NODE_REFUSED, WTR_WRONG_CLUSTER, WTR_WRONG_VERSION, WTR_NAME_TAKEN, or WTR_SEED_UNREACHABLE
 *   when no seed responds in time
 */
export async function joinGroup(options: JoinOptions): Promise<JoinResponse> {
  const { seeds, access, nodes, log, patienceMs = PATIENCE_MS } = options
  const calls = await access.connect()
  using _connection = { [Symbol.dispose]: () => calls.close() }
  const { hostId, caller } = access
  const request: JoinRequest = {
    caller,
    hostId,
    nodes: nodes.map(({ node: nodeId, replaces }) => ({ nodeId, replaces })),
  }
  const giveUpAtMs = performance.now() + patienceMs
  for (;;) {
    const failures: { seed: string; error: unknown }[] = []
    for (const seed of new Set(seeds())) {
      try {
        const response = await calls.join(seed, request)
        return options.needsAddresses ? requireAddresses(response) : response
      } catch (error) {
        throwIfFinal(seed, error)
        failures.push({ seed, error })
        log.info({ reason: reasonOf(error).reason, seed }, 'could not join the cluster through this seed node')
      }
    }
    if (performance.now() > giveUpAtMs) throw unreachable(failures)
    await delay(RETRY_MS)
  }
}

/** Asks the group to remove nodes of this host, and retries until the request is recorded. */
export async function leaveGroup(options: JoinOptions<readonly string[]>): Promise<void> {
  const { seeds, access, nodes, log, patienceMs = PATIENCE_MS } = options
  const calls = await access.connect()
  using _connection = { [Symbol.dispose]: () => calls.close() }
  const giveUpAtMs = performance.now() + patienceMs
  for (;;) {
    for (const seed of new Set(seeds())) {
      try {
        await calls.leave(seed, nodes)
        return
      } catch (error) {
        log.info({ err: error, seed, nodes }, 'could not leave the cluster through this control node')
        if (performance.now() > giveUpAtMs) throw error
      }
    }
    await delay(RETRY_MS)
  }
}

/** A starting control node answers before it knows its own address. A router without any address would wait for ever. */
function requireAddresses(response: JoinResponse): JoinResponse {
  if (response.members.some(({ grpc }) => grpc !== '')) return response
  throw new WaiterError('the control node is still starting', { code: 'WTR_CONTROL_UNREACHABLE' })
}

function throwIfFinal(seed: string, error: unknown): void {
  if (!(error instanceof WaiterError)) throw error
  if (error.details['isWrongSecret'] === true)
    throw new WaiterError(
      `${seed} refuses this host: ${error.message}. Start it with --secret-file FILE, a copy of the file cluster-secret in ` +
        'the data directory of any host of the cluster (or the same password-store-config)',
      { code: error.code, cause: error },
    )
  if (FINAL.has(error.code)) throw new WaiterError(`${seed}: ${error.message}`, { code: error.code, cause: error })
}

/**
 * Maps gRPC errors to the reason why a seed node cannot be used, and to advice. Each reason is reported once, even if
 * it applies to several seeds.
 */
const REASONS: readonly (readonly [pattern: RegExp, reason: string, advice: string])[] = [
  [
    /ECONNREFUSED/,
    'nothing listens there',
    'a control node of the cluster runs at `address` in `waiter cluster members`: is that host up, started with --advertise?',
  ],
  [
    /^Not found|HTTP status|Protocol error|Received HTTP/i,
    'something else listens there',
    'it takes the port of a control node, not of a router: `address` in `waiter cluster members` (9190 unless --cluster-port)',
  ],
  [/Name resolution failed|ENOTFOUND|EAI_AGAIN/, 'the name is not known', 'is it spelt right, and known to DNS here?'],
  [
    /EHOSTUNREACH|ENETUNREACH|ETIMEDOUT|Deadline exceeded|keepalive/i,
    'it does not answer',
    'is the host up, and does a firewall let TCP from cluster-config.port on through?',
  ],
  [
    /ssl|tls|certificate|EPROTO|socket hang up|ECONNRESET/i,
    'it ends the connection',
    'do both have the same node-tls?',
  ],
]

/**
 * Explains why a call to a seed node failed. A connection failure carries only the system error, whereas an error that
 * the seed node itself returned has more detail.
 */
function reasonOf(error: unknown): { readonly reason: string; readonly advice?: string } {
  if (!(error instanceof WaiterError)) return { reason: String(error) }
  const details = (error.cause as { details?: unknown } | undefined)?.details
  if (error.code !== 'WTR_CONTROL_UNREACHABLE' || typeof details !== 'string')
    return { reason: `${error.code}: ${error.message}` }
  for (const [pattern, reason, advice] of REASONS) if (pattern.test(details)) return { reason, advice }
  return { reason: details, advice: 'are address and port right, and do both have the same node-tls?' }
}

/** @param failures the errors of the last round, one per seed */
export function unreachable(failures: readonly { readonly seed: string; readonly error: unknown }[]): WaiterError {
  const reasons = failures.map(({ seed, error }) => ({ seed, ...reasonOf(error) }))
  const hints = new Set(reasons.flatMap(({ advice }) => (advice === undefined ? [] : [advice])))
  const list = reasons.map(({ seed, reason }) => `${seed}: ${reason}`).join('; ')
  return new WaiterError(
    `no control node takes this host in: ${list}.${[...hints].map(advice => ` ${advice[0]?.toUpperCase()}${advice.slice(1)}${/[?]$/.test(advice) ? '' : '.'}`).join('')}` +
      ' Most control nodes must run.',
    { code: 'WTR_SEED_UNREACHABLE' },
  )
}

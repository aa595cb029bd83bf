import { WaiterError } from '@waiter/base'
import { lacks, OLDEST_PEER_RELEASE, WAITER_RELEASES } from '@waiter/services'
import { callMethod } from './call-unary.ts'
import { createRpcClients, type RpcClients } from './clients.ts'
import type { NodeAuth } from './node-auth.ts'

/** A leader listens to its members for a second before it lists them. */
const CALL_MS = 2_500
/** Busy nodes may all miss that time. A host that reaches none of them cannot serve, so it loses little by waiting. */
const SECOND_CALL_MS = 10_000
const ASK_ROUTERS_MS = 1_000

/** A running node. A router does not report its release. */
interface RunningPeer {
  readonly name: string
  readonly release?: string
}

/** The refusal of a node whose release is before `OLDEST_PEER_RELEASE`. */
export function outdatedNode({ name, release = `before ${OLDEST_PEER_RELEASE}` }: RunningPeer): WaiterError {
  return new WaiterError(
    `${name} runs Waiter ${release}, which cannot run beside Waiter ${WAITER_RELEASES.at(-1)}. Upgrade all hosts to ` +
      `${OLDEST_PEER_RELEASE} first, or stop Waiter on all hosts and then start the new release on each`,
    { code: 'WTR_WRONG_VERSION', status: 400 },
  )
}

/**
 * Asks the control nodes at these addresses whether this release may start beside them. Only what a running node says of
 * itself counts, because the records of a stopped cluster still name the release that wrote them.
 *
 * @throws WaiterError WTR_WRONG_VERSION
 */
export async function refuseOutdatedCluster(auth: NodeAuth, addresses: readonly string[]): Promise<void> {
  const clients = createRpcClients(auth)
  const ask = (timeoutMs: number) =>
    Promise.all([
      gather(addresses.map(address => askRelease(clients, address, timeoutMs))),
      gather(addresses.map(address => listOutdatedRouters(clients, address, timeoutMs))),
    ])
  const first = await ask(CALL_MS)
  const [controls, routers] = first[0].length > 0 ? first : await ask(SECOND_CALL_MS)
  // A cluster that has a node of this release shuts outdated nodes out, and one of those must not block a restart.
  if (controls.some(({ release }) => release !== OLDEST_PEER_RELEASE && !lacks(release, OLDEST_PEER_RELEASE))) return
  const outdated = controls.find(({ release }) => lacks(release, OLDEST_PEER_RELEASE)) ?? routers[0]
  if (outdated !== undefined) throw outdatedNode(outdated)
}

/** Leaves out the nodes that do not answer. */
async function gather<Item>(calls: readonly Promise<readonly Item[]>[]): Promise<readonly Item[]> {
  return (await Promise.allSettled(calls)).flatMap(call => (call.status === 'fulfilled' ? call.value : []))
}

async function askRelease(
  clients: RpcClients,
  address: string,
  timeoutMs: number,
): Promise<readonly Required<RunningPeer>[]> {
  const client = clients.cluster(address)
  const view = await callMethod(client, 'listMembers', {}, timeoutMs).finally(() => client.close())
  const own = view.members.filter(({ nodeId }) => nodeId === view.nodeId)
  return own.map(({ nodeId, release }) => ({ name: `the node ${nodeId}`, release }))
}

/** Only the leader answers. Routers know this topic since 0.6.0. */
async function listOutdatedRouters(
  clients: RpcClients,
  address: string,
  timeoutMs: number,
): Promise<readonly RunningPeer[]> {
  const client = clients.coordinator(address)
  const question = { topic: 'knows-addresses', argumentJson: 'null', timeoutMs: ASK_ROUTERS_MS }
  const { answers } = await callMethod(client, 'askRouters', question, timeoutMs).finally(() => client.close())
  const outdated = answers.filter(({ answerJson }) => answerJson !== 'true')
  return outdated.map(({ routerId }) => ({ name: `the router ${routerId}` }))
}
